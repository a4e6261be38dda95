"""Measures private jobs on rare and skewed labels, for docs/explanation/differential-privacy.md.

    python3 bench/rare_labels.py CHOIR

Each case is an experiment with the defaults at epsilon 3, on 20,000 synthetic rows of ten nodes;
90 % of them train. It prints the mean answer over the mean label, and the metric: mean and range
of eight seeds. Each seed draws its own rows, also for the test. It needs numpy and pandas.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd

ROWS = 20_000
SEEDS = range(8)


@dataclass
class Case:
    name: str
    share: float  # of the rows whose label is yes, or above 0
    most: float = 0  # the max of a number; 0 for a boolean
    clipping: str = "calibrated"


CASES = (
    Case("250 rows say yes", 250 / ROWS),
    Case("100 rows say yes", 100 / ROWS),
    Case("30 rows say yes", 30 / ROWS),
    Case("the same with plain clipping", 30 / ROWS, clipping="plain"),
    Case("95 % zeros", 0.05, most=50),
    Case("99 % zeros", 0.01, most=50),
    Case("a max of 300 means", 1, most=3000),
)


def table(case: Case, rng: np.random.Generator) -> pd.DataFrame:
    rows = pd.DataFrame(rng.random((ROWS, 4)).round(3), columns=list("abcd"))
    score = 2 * (rows.a + rows.b - rows.c - 0.5)  # about standard normal
    yes = (score + rng.logistic(size=ROWS)).rank(pct=True) > 1 - case.share
    if not case.most:
        return rows.assign(y=yes)
    amount = 10 * np.exp(0.4 * score - 0.08) * rng.exponential(size=ROWS)
    return rows.assign(y=(yes * amount).clip(upper=case.most).round(2))


def simulate(choir: str, case: Case, seed: int, home: Path) -> dict[str, float]:
    """Returns the figures of one job on rows of its own."""
    rng = np.random.default_rng(seed)
    for part in ("train", "test"):
        table(case, rng).to_csv(home / f"{part}.csv", index=False)
    label = {"kind": "numeric", "max": case.most} if case.most else {"kind": "boolean"}
    columns = [{"name": name, "kind": "numeric", "max": 1} for name in "abcd"]
    columns.append({"name": "y", **label})
    schema = {"name": "rare", "unit": "row", "label": "y", "columns": columns}
    experiment = {
        "data": {"path": "train.csv", "test": "test.csv", "schema": "schema.json"},
        "partition": {"kind": "iid", "nodes": 10},
        "privacy": {"protect": "example", "epsilon": 3, "clipping": case.clipping},
        "evaluation": {"every": 1000},
        "seeds": [seed],
    }
    (home / "schema.json").write_text(json.dumps(schema))
    (home / "rare.yaml").write_text(json.dumps(experiment))
    command = [choir, "simulate", "run", "rare.yaml", "-o", "json"]
    done = subprocess.run(command, cwd=home, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)
    return json.loads(done.stdout)["figures"]


def main() -> None:
    choir = shutil.which(sys.argv[1]) if len(sys.argv) == 2 else None
    if not choir:
        sys.exit(__doc__)
    for case in CASES:
        runs = []
        for seed in SEEDS:
            with tempfile.TemporaryDirectory() as home:
                runs.append(simulate(os.path.abspath(choir), case, seed, Path(home)))
        figures = pd.DataFrame(runs)[["mean_ratio", "r2" if case.most else "auc"]]
        cells = [f"{k} {v.mean():.2f} ({v.min():.2f} to {v.max():.2f})" for k, v in figures.items()]
        print(f"{case.name:30}", *cells, sep="  ", flush=True)


if __name__ == "__main__":
    main()
