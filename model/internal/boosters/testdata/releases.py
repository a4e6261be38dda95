"""Writes small models of the installed release of a library, with its predictions.

    python releases.py xgboost     DART, whose layout differs between releases
    python releases.py lightgbm    pandas' categories of booleans

Each run writes LIBRARY-VERSION.json.gz. Run it for the oldest and the newest release that
compat.go names. XGBoost 3.4 needs Python 3.12. Needs pandas.
"""

import gzip
import importlib
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

rng = np.random.default_rng(1)
ROWS = pd.DataFrame({"price": rng.uniform(1, 99, 200).round(2), "gift": rng.random(200) < 0.5})
SCORE = ROWS["price"] / 50 + ROWS["gift"] + rng.normal(0, 0.3, 200)
ASKED = 20
BOOLEAN = {"kind": "boolean"}


def sample(file: str, gift: dict[str, Any], label: dict[str, Any], answers: Any) -> dict[str, Any]:
    """Returns a sample as make.py writes it."""
    answers = answers[:ASKED].reshape(ASKED, -1)
    if label == BOOLEAN:
        answers = np.hstack([1 - answers, answers])
    rows = ROWS[:ASKED]
    if gift != BOOLEAN:
        spelled = {name.lower() == "true": name for name in gift["categories"]}
        rows = rows.assign(gift=rows["gift"].map(spelled))
    columns = [{"name": "price", "kind": "numeric", "max": 100}, {"name": "gift", **gift},
               {"name": "y", **label}]
    return {"file": file, "schema": {"name": "m", "unit": "row", "label": "y", "columns": columns},
            "rows": rows.to_dict("records"), "answers": answers.tolist()}


def xgboost_samples(xgboost: Any) -> Iterator[dict[str, Any]]:
    """XGBoost refuses categories of booleans, so its column is a plain one."""
    cases: list[tuple[dict[str, Any], dict[str, Any], Any]] = [
        ({"objective": "binary:logistic"}, BOOLEAN, SCORE > 1.5),
        ({"objective": "multi:softprob", "num_class": 3},
         {"kind": "category", "categories": ["a", "b", "c"]}, np.digitize(SCORE, [1, 2])),
        ({"objective": "reg:squarederror"}, {"kind": "numeric", "min": -9, "max": 9}, SCORE),
    ]
    for options, label, y in cases:
        rows = xgboost.DMatrix(ROWS, y)
        model = xgboost.train({"booster": "dart", "rate_drop": 0.5, "max_depth": 2, **options},
                              rows, 5)
        yield sample(model.save_raw("json").decode(), BOOLEAN, label, model.predict(rows))


def lightgbm_samples(lightgbm: Any) -> Iterator[dict[str, Any]]:
    """The schemas spell the booleans as pandas does, as the file does, and as their own kind."""
    rows = ROWS.astype({"gift": "category"})
    model = lightgbm.train({"objective": "binary", "num_leaves": 4, "verbose": -1},
                           lightgbm.Dataset(rows, (SCORE > 1.5).astype(int)), 5)
    gifts: list[dict[str, Any]] = [{"kind": "category", "categories": ["True", "False"]},
                                   {"kind": "category", "categories": ["true", "false"]}, BOOLEAN]
    for gift in gifts:
        yield sample(model.model_to_string(), gift, BOOLEAN, model.predict(rows))


if __name__ == "__main__":
    library = importlib.import_module(sys.argv[1])
    samples = {"xgboost": xgboost_samples, "lightgbm": lightgbm_samples}[sys.argv[1]](library)
    Path(f"{sys.argv[1]}-{library.__version__}.json.gz").write_bytes(
        gzip.compress(json.dumps(list(samples)).encode(), mtime=0))
