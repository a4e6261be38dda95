"""Runs the chosen trials in turns, and prints their results. Start it with bench/peers/run."""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import report
from cases import IMAGES, WORDS, Case, choose

# The kernel kills all processes of a trial when the trial ends, or when this program does.
ISOLATE = (
    "setpriv --pdeathsig KILL "
    "unshare --map-root-user --net --ipc --pid --fork --mount-proc --kill-child"
).split()


def trial(case: Case, system: str, patience: float) -> Any:
    """Returns what trial.py found, or None if the system did not run."""
    script = str(Path(__file__).with_name("trial.py"))
    with tempfile.TemporaryDirectory(prefix="peers") as directory:
        done = subprocess.run(
            [*ISOLATE, sys.executable, script, case.name, system, str(patience)],
            cwd=directory,
            env={**os.environ, "CHOIR_DATA": str(IMAGES.parent)},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
        )
    if done.returncode:
        print(f"{case.name}: {system} did not run", flush=True)
        return None
    return json.loads(done.stdout)


def compare_rounds(case: Case, systems: list[str], turns: int, patience: float) -> bool:
    """Reports whether every trial ran and the case's goals are met."""
    results: dict[str, list[Any]] = {system: [] for system in systems}
    for _ in range(turns):
        for system in systems:
            results[system].append(trial(case, system, patience))
    medians = {system: report.medians(each) for system, each in results.items() if all(each)}
    report.print_rounds(case, medians)
    return len(medians) == len(systems) and report.print_goals(case, medians)


def compare_faults(case: Case, systems: list[str], patience: float) -> bool:
    """Reports whether every trial ran and choir's job survived."""
    report.print_fault(case)
    good = True
    for system in systems:
        outcome = trial(case, system, patience)
        if outcome:
            report.print_outcome(system, outcome, patience)
        if not outcome or (system == "choir" and not outcome["finished"]):
            good = False
    return good


def main() -> int:
    parser = argparse.ArgumentParser(
        "bench/peers/run", epilog=WORDS, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("words", nargs="*", metavar="WORD")
    parser.add_argument("-n", dest="turns", type=int, default=3, help="turns of a timed case (3)")
    parser.add_argument(
        "--patience", type=float, default=180, help="seconds to wait for a round after a kill (180)"
    )
    args = parser.parse_args()
    if args.turns < 1 or args.patience <= 0:
        parser.error("turns and patience must be positive")
    try:
        chosen = choose(args.words)
    except ValueError as error:
        parser.error(str(error))
    if subprocess.run([*ISOLATE, "true"]).returncode:
        parser.error("cannot make namespaces; run it as root, or allow user namespaces")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that the trial's files go

    report.print_setting(os.environ["CHOIR"], args.turns)
    good = True
    for case, systems in chosen.items():
        if case.victim:
            good &= compare_faults(case, systems, args.patience)
        else:
            good &= compare_rounds(case, systems, args.turns, args.patience)
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
