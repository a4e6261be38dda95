"""Times one row through a forest that choir has read from XGBoost's file, and through XGBoost.

    python bench/booster.py    in the repository's root; needs go, numpy and xgboost

choir's time is that of a whole prediction of model/predict, from values by name. XGBoost's is that of inplace_predict
on one thread, from a ready array. Both are CPU time, the least of three runs. The exit code is 1 unless choir is five
times as fast.
"""

import json
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import numpy as np
import xgboost

COLUMNS, ASKED, RUNS = 20, 1000, 3
SIZES = [(100, 6), (500, 8)]  # trees, and their depth; the first is XGBoost's default


def write_sample(folder: Path, booster: Any, rows: Any) -> None:
    """Writes what BenchmarkWholePrediction reads. It checks each answer."""
    names = [f"x{i}" for i in range(COLUMNS)]
    columns = [{"name": name, "kind": "numeric", "min": -9, "max": 9} for name in names]
    (folder / "timed.json").write_text(json.dumps({
        "file": booster.save_raw("json").decode(),
        "schema": {"name": "m", "unit": "row", "label": "y", "columns": [*columns, {"name": "y", "kind": "boolean"}]},
        "rows": [dict(zip(names, row, strict=False)) for row in rows.tolist()],
        "answers": booster.inplace_predict(rows).reshape(-1, 1).tolist(),
    }))


def choir_seconds(folder: Path, predictions: int) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run([str(folder / "test"), "-test.run=-", "-test.bench=WholePrediction", "-test.cpu=1",
                    f"-test.benchtime={predictions}x"], check=True, capture_output=True,
                   env={**os.environ, "CHOIR_TEST_SAMPLES": str(folder)})
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def xgboost_seconds(booster: Any, rows: Any) -> float:
    single = [row[None] for row in rows]
    start = time.process_time()
    for row in single:
        booster.inplace_predict(row)
    return time.process_time() - start


def main(folder: Path) -> int:
    subprocess.run(["go", "test", "-c", "-o", str(folder / "test"), "./model/internal/boosters"], check=True)
    rng = np.random.default_rng(0)
    x = rng.normal(size=(5000 + ASKED, COLUMNS)).astype("float32")
    y = np.sin(2 * x).sum(1) + x[:, 0] * x[:, 1] + rng.logistic(size=len(x)) > 0
    ratios, many = [], 50_000
    for trees, depth in SIZES:
        booster = xgboost.train({"objective": "binary:logistic", "max_depth": depth, "nthread": 1},
                                xgboost.DMatrix(x[ASKED:], y[ASKED:], nthread=1), trees)
        write_sample(folder, booster, x[:ASKED])
        theirs = min(xgboost_seconds(booster, x[:ASKED]) for _ in range(RUNS)) / ASKED
        loading, whole = (min(choir_seconds(folder, n) for _ in range(RUNS)) for n in (1, 1 + many))
        ours = (whole - loading) / many
        ratios.append(theirs / ours)
        print(f"{trees} trees of depth {depth}: choir {ours * 1e6:.1f} µs, XGBoost {xgboost.__version__} "
              f"{theirs * 1e6:.1f} µs, {ratios[-1]:.1f} times as fast", flush=True)
    return int(min(ratios) < 5)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        sys.exit(main(Path(work)))
