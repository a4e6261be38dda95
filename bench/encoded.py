"""Measures jobs without settings on BANKING77 with a pretrained encoder, through choir simulate.

    CHOIR_DATA=DIR python3 bench/encoded.py [--choir ./choir] [--encoder NAME] [--seeds N] [CASE ...]

Ten nodes get the questions by a Dirichlet of 0.5. Each case prints means over the seeds on the
published test rows. With the default encoder it exits with 1 if a case misses its bound. DIR has
banking77. It needs pandas.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pandas as pd

ENCODER = "sentence-transformers/all-MiniLM-L6-v2"
PRIVATE = {"protect": "example", "epsilon": 3}
MOST_DOWN = 3e6  # bytes that a node downloads in a job without privacy
NODES = 10

# questions an intent (0 for all), the section privacy, and the least accuracy
CASES = {
    "five": (5, {}, 0.77),
    "ten": (10, {}, 0.84),
    "all": (0, {}, 0.925),
    "private": (0, PRIVATE, 0.71),
    "shared": (0, {**PRIVATE, "updates": "masked", "noise": "shared"}, 0.80),
}


def experiment_of(case: str, encoder: str, work: Path) -> Path:
    """Writes a case's rows, schema and experiment, and returns the experiment's file."""
    shots, privacy, _ = CASES[case]
    banking = Path(os.environ["CHOIR_DATA"], "banking77").resolve()
    train = pd.read_csv(banking / "train.csv")
    if shots:
        train = train.sample(frac=1, random_state=0).groupby("category").head(shots)
    train.to_csv(work / f"{shots}.csv", index=False)
    columns = [
        {"name": "text", "kind": "text", "encoder": encoder},
        {"name": "category", "kind": "category", "categories": sorted(set(train.category)), "required": True},
    ]
    schema = {"name": "questions", "unit": "question", "label": "category", "columns": columns}
    (work / "schema.yaml").write_text(json.dumps(schema))
    experiment = {
        "name": case,
        "data": {"path": f"{shots}.csv", "test": str(banking / "test.csv"), "schema": "schema.yaml"},
        "partition": {"kind": "dirichlet", "nodes": NODES, "alpha": 0.5},
        "evaluation": {"every": 1000},
        "privacy": privacy,
        # the default of such a job; an experiment has none
        "compression": {"codec": "none" if "updates" in privacy else "adaptive"},
    }
    path = work / f"{case}.yaml"
    path.write_text(json.dumps(experiment))
    return path


def simulate(args: argparse.Namespace, work: Path) -> pd.DataFrame:
    """Returns a row for each case and seed. One sweep encodes each text only once."""
    files = [experiment_of(case, args.encoder, work) for case in args.cases or CASES]
    seeds = ",".join(map(str, range(args.seeds)))
    command = [args.choir, "simulate", "sweep", *files, "--seeds", seeds, "--out", work / "out"]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return pd.json_normalize([json.loads(f.read_text()) for f in work.rglob("result.json")])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--choir", default="./choir")
    parser.add_argument("--encoder", default=ENCODER)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=", ".join(CASES))
    args = parser.parse_args()
    if unknown := set(args.cases) - set(CASES):
        parser.error(f"no such case: {', '.join(sorted(unknown))}")
    with tempfile.TemporaryDirectory() as work:
        results = simulate(args, Path(work))
    missed = False
    print("case     accuracy  calibration error  rounds   MB down a node")
    for case in args.cases or CASES:
        _, privacy, least = CASES[case]
        runs = results[results.name == case]
        accuracy, down = runs["figures.accuracy"].mean(), runs.bytes_down.mean() / NODES
        miss = args.encoder == ENCODER and not (accuracy >= least and (privacy or down <= MOST_DOWN))
        missed = missed or miss
        rounds = f"{runs.rounds.min()}-{runs.rounds.max()}"
        print(
            f"{case:8} {accuracy:<9.4f} {runs['figures.calibration_error'].mean():<18.3f} {rounds:8} "
            f"{down / 1e6:.1f}{'  misses its bound' if miss else ''}"
        )
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
