"""Measures how a perceptron's variants fare at their gates, for docs/reference/gates.md.

    CHOIR_DATA=DIR python3 bench/gates.py CHOIR

Every fifth row of a table validates. The last column counts the small samples of these rows on
which int8 fails. DIR has the tables of docs/explanation/measurements.md#data. It needs pandas.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import pandas as pd

SHOPPERS = "online-shoppers/online_shoppers_intention.csv"
TABLES = (
    (SHOPPERS, "Revenue"),
    (SHOPPERS, "Month"),
    ("sba-loans/loans.csv.gz", "default"),
    ("green-taxi/trips.csv.gz", "seconds"),
    ("fresh-retail/sales.csv.gz", "sales"),
)
VARIANTS = ("int8", "pruned-int8", "student")
SAMPLES = [(rows, seed) for rows in (30, 100, 300) for seed in range(5)]


def choir(*args: str | Path) -> str:
    done = subprocess.run([sys.argv[1], *args], capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)
    return done.stdout


def train(table: Path, label: str, model: Path) -> pd.DataFrame:
    """Writes the model, and returns the rows that it has not seen."""
    schema, seen = model.with_name("schema.yaml"), model.with_name("train.csv")
    schema.write_text(choir("data", "schema", "--draft", table, "--label", label))
    rows = pd.read_csv(table, dtype=str)
    validates = rows.index % 5 == 4
    rows[~validates].to_csv(seen, index=False)
    choir("train", "--data", seen, "--schema", schema, "--model=mlp", "--epochs=10", "--out", model)
    return rows[validates]


def compress(model: Path, rows: pd.DataFrame, *flags: str) -> dict[str, Any]:
    """Returns choir's verdict on each variant, by name."""
    validation = model.with_name("validation.csv")
    rows.to_csv(validation, index=False)
    report = choir("model", "compress", model, "--validation", validation, "-o", "json", *flags)
    return {variant["name"]: variant for variant in json.loads(report)["variants"]}


def passes(variant: dict[str, Any], case: str) -> bool:
    """Prints the reason if the variant fails."""
    if not variant["passes"]:
        print(f"{case}, {variant['name']}: {variant['reason']}", file=sys.stderr)
    return variant["passes"]


def measure(table: Path, label: str, model: Path) -> list[str]:
    rows = train(table, label, model)
    variants = compress(model, rows)
    cells = []
    for name in VARIANTS:
        verdict = "" if passes(variants[name], label) else ", fails"
        cells.append(f"{variants[name]['agreement']:.4f}{verdict}")
    failures = 0
    for size, seed in SAMPLES:
        sample = rows.sample(size, random_state=seed)
        int8 = compress(model, sample, "--student=none", "--prune=0%")["int8"]
        failures += not passes(int8, f"{label}, {size} rows")
    return [*cells, f"{failures} of {len(SAMPLES)}"]


def main() -> None:
    if "CHOIR_DATA" not in os.environ or len(sys.argv) != 2 or not shutil.which(sys.argv[1]):
        sys.exit(__doc__)
    print("data", "label", *VARIANTS, "small samples", sep=" | ")
    for file, label in TABLES:
        with tempfile.TemporaryDirectory() as home:
            table = Path(os.environ["CHOIR_DATA"], file)
            cells = measure(table, label, Path(home, "model.safetensors"))
        print(table.parent.name, label, *cells, sep=" | ", flush=True)


if __name__ == "__main__":
    main()
