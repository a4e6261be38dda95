"""Trains random models with XGBoost and LightGBM, and writes each with its schema and answers.

    python make.py . 24          the ones that `go test` reads
    python make.py DIR 500 100   more, from seed 100: CHOIR_TEST_SAMPLES=DIR go test

Needs pandas, scikit-learn, xgboost and lightgbm.
"""

import gzip
import json
import sys
import tempfile
from pathlib import Path
from typing import Any

import lightgbm
import numpy as np
import pandas as pd
import xgboost

# The label's kind, and an objective of each library for it.
OBJECTIVES = [
    ("boolean", "binary:logistic", "binary"),
    ("category", "multi:softprob", "multiclass"),
    ("numeric", "reg:squarederror", "regression"),
    ("numeric", "count:poisson", "poisson"),
    ("numeric", "reg:tweedie", "tweedie"),
    ("numeric", "reg:absoluteerror", "huber"),
]
CITIES = ["ulm", "bonn", "jena", "kiel", "trier"]
STORES = [7, 101, 205, 310]
ASKED = 60  # rows beyond those of training


def table(rng: np.random.Generator, n: int) -> tuple[pd.DataFrame, Any]:
    """Returns rows with gaps, and a score that depends on all columns and on the gaps."""
    x = pd.DataFrame({
        "unit price": rng.lognormal(1, 0.5, n).round(int(rng.integers(1, 3))),
        "change": rng.integers(-3, 4, n).astype(float),
        "city": rng.choice(CITIES, n).astype(object),
        "store": rng.choice(STORES, n).astype(float),
    })
    for name in x:
        x.loc[rng.random(n) < rng.choice([0, 0.15]), name] = np.nan
    score = np.sin(x["unit price"].fillna(5)) + 0.4 * x["change"].fillna(2).abs()
    for name in "city", "store":
        score += rng.normal(size=6)[pd.factorize(x[name])[0]]
    x.iloc[-8:] = x.iloc[-8:].mask(rng.random((8, 4)) < 0.4)  # also gaps that training never saw
    return x, score.to_numpy()


def encoded(rng: np.random.Generator, x: pd.DataFrame, cities: list[str]) -> tuple[Any, list[str]]:
    """Returns the rows as a model learns from them, and the columns that it reads as codes."""
    if rng.random() < 0.3:
        places = x.assign(city=x["city"].map(cities.index, na_action="ignore"))
        return places.to_numpy(rng.choice(["float32", "float64"])), ["store"]
    x = x.astype({"city": "category"})[rng.permutation(x.columns)]
    if rng.random() < 0.5:
        return x, ["store"]
    codes = x["store"].map(STORES.index, na_action="ignore").fillna(-1).astype(int)
    return x.assign(store=pd.Categorical.from_codes(codes, STORES)), []


def fitted(rng: np.random.Generator, seed: int, x: Any, y: Any) -> Any:
    """Returns a trained model. Even seeds are XGBoost's."""
    kind, *objectives = OBJECTIVES[seed // 2 % len(OBJECTIVES)]
    common = {"objective": objectives[seed % 2], "n_estimators": 6, "learning_rate": 0.5,
              "max_depth": 4, "n_jobs": 1, "random_state": seed}
    train, stop = (x[:-ASKED], y[:-ASKED]), [(x[-ASKED:], rng.permutation(y[-ASKED:]))]
    if seed % 2 == 0:
        options = [{}, {"booster": "dart", "rate_drop": 0.3}, {"num_parallel_tree": 2},
                   {"early_stopping_rounds": 2}, {"gamma": 3}, {"max_cat_to_onehot": 1}]
        make = xgboost.XGBRegressor if kind == "numeric" else xgboost.XGBClassifier
        model = make(enable_categorical=True, **common, **options[rng.integers(len(options))])
        return model.fit(*train, eval_set=stop, verbose=False)
    options = [{}, {"boosting_type": "dart"}, {"zero_as_missing": True}, {"use_missing": False},
               {"boosting_type": "rf", "subsample": 0.7, "subsample_freq": 1}, {"sigmoid": 0.7}]
    make = lightgbm.LGBMRegressor if kind == "numeric" else lightgbm.LGBMClassifier
    return make(verbose=-1, min_data_per_group=5, min_child_samples=5, **common,
                **options[rng.integers(len(options))]).fit(*train)


def sample(seed: int) -> dict[str, Any]:
    """Returns a model's file, its schema, and rows with the library's answers."""
    rng = np.random.default_rng(seed)
    kind = OBJECTIVES[seed // 2 % len(OBJECTIVES)][0]
    rows, score = table(rng, 300 + ASKED)
    cities = [str(c) for c in rng.permutation(CITIES)]
    x, codes = encoded(rng, rows, cities)
    label: dict[str, Any] = {"name": "y", "kind": kind}
    y = (score > np.median(score)).astype(int)
    if kind == "category":
        y, label["categories"] = pd.qcut(score, 3, labels=False), ["a", "b", "c"]
    elif kind == "numeric":
        y, label["min"], label["max"] = rng.poisson(np.exp(score / 2)), -1000, 1000
    model = fitted(rng, seed, x, y)
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "model.json")
        (model if seed % 2 == 0 else model.booster_).save_model(path)
        file = path.read_text()
    answers = (model.predict if kind == "numeric" else model.predict_proba)(x[-ASKED:])
    columns = [
        {"name": "unit price", "kind": "numeric", "max": 100},
        {"name": "change", "kind": "numeric", "min": -9, "max": 9},
        {"name": "city", "kind": "category", "categories": cities},
        {"name": "store", "kind": "category", "categories": [str(s) for s in rng.permutation(STORES)]},
    ]
    asked = rows[-ASKED:].assign(store=rows["store"].map("{:.0f}".format, na_action="ignore"))
    return {
        "file": file,
        "schema": {"name": "m", "unit": "row", "label": "y", "columns": [*columns, label]},
        "codes": codes,
        "rows": json.loads(asked.to_json(orient="records")),
        "answers": answers.reshape(ASKED, -1).tolist(),
    }


if __name__ == "__main__":
    first = int(sys.argv[3]) if len(sys.argv) > 3 else 0
    samples = [sample(first + i) for i in range(int(sys.argv[2]))]
    Path(sys.argv[1], "samples.json.gz").write_bytes(
        gzip.compress(json.dumps(samples).encode(), mtime=0))
