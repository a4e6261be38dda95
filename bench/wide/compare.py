"""Times the chosen sections, and prints a Markdown table. Start it with bench/wide/run."""

import argparse
import contextlib
import os
import statistics
import sys
import tempfile
from importlib.metadata import version

from costs import choir
from sections import SECTIONS, SIZES, Comparison


def compare(comparison: Comparison, turns: int, has_goal: bool) -> bool:
    """Prints the medians of alternating runs, and reports whether they meet the goal."""
    runs = [(comparison.ours(), comparison.theirs()) for _ in range(turns)]
    ours = statistics.median(run[0].seconds for run in runs)
    theirs = statistics.median(run[1].seconds for run in runs)
    goal = comparison.goal if has_goal else None
    met = goal is None or ours <= goal * theirs
    verdict = "" if goal is None else f"≤ {goal}{'' if met else ', missed'}"
    notes = " against ".join(cost.output for cost in runs[0] if cost.output)
    print(
        f"| {comparison.task} | {comparison.rows} | {ours:.2f} | {comparison.peer} | {theirs:.2f} "
        f"| {ours / theirs:.2f} | {verdict} | {notes} |",
        flush=True,
    )
    return met


def main() -> int:
    parser = argparse.ArgumentParser("bench/wide/run")
    parser.add_argument("sections", nargs="*", metavar="SECTION", help=f"{', '.join(SECTIONS)} (all)")
    parser.add_argument("-n", dest="turns", type=int, default=3, help="runs of each program (3)")
    parser.add_argument("--size", choices=SIZES, help="only the inputs of this size")
    parser.add_argument("--seed", type=int, default=100, help="seed of the inputs (100)")
    args = parser.parse_args()
    if args.turns < 1:
        parser.error("turns must be positive")
    if unknown := set(args.sections) - set(SECTIONS):
        parser.error(f"no section is called {min(unknown)}")

    peers = ", ".join(f"{name} {version(name)}" for name in ("duckdb", "lightgbm", "polars", "implicit", "pandas"))
    print(f"{choir('version').output.splitlines()[0]}; {peers}; turns: {args.turns}\n")
    print("| Task | Rows | choir, CPU s | Peer | Peer, CPU s | Ratio | Goal | Note |\n" + "|---" * 8 + "|")
    met = True
    for size in [args.size] if args.size else SIZES:
        for section in args.sections or SECTIONS:
            with tempfile.TemporaryDirectory(prefix="wide") as directory:
                os.chdir(directory)
                os.environ["HOME"] = directory
                with contextlib.closing(SECTIONS[section](SIZES[size], args.seed)) as comparisons:
                    for comparison in comparisons:
                        met &= compare(comparison, args.turns, size == "large")
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
