"""peer.py NAME ARGUMENT... does a job with other tools, on one thread.

It prints its CPU seconds and a note as JSON. The seconds omit the start of Python and its imports.
"""

import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any

import duckdb
import lightgbm
import numpy as np
import pandas as pd
import polars as pl
import scipy.sparse
from implicit.nearest_neighbours import CosineRecommender
from sklearn.metrics import roc_auc_score


def load(file: str) -> str:
    """Imports a file into a new DuckDB table with a primary key."""
    with duckdb.connect("peer.duckdb", config={"threads": 1}) as database:
        described = database.execute(f"describe from '{file}'").fetchall()
        columns = ", ".join(f"{name} {kind}" for name, kind, *_ in described)
        database.execute(f"create table t({columns}, primary key(order_id))")
        database.execute(f"insert into t from '{file}'")
    os.remove("peer.duckdb")
    return ""


def read_orders(file: str) -> pd.DataFrame:
    return pd.read_csv(file, parse_dates=["ordered_at"])


def features(orders: pd.DataFrame) -> pd.DataFrame:
    x = orders.drop(columns=["order_id", "customer_id", "ordered_at", "returned"])
    x = x.astype(dict.fromkeys(x.select_dtypes(exclude="number"), "category"))
    return x.assign(hour=orders.ordered_at.dt.hour, weekday=orders.ordered_at.dt.weekday)


def boost(x: pd.DataFrame, y: pd.Series) -> Any:
    """Trains at most 400 trees at choir's rate, and stops early on a tenth of the rows."""
    held = np.arange(len(x)) % 10 == 0
    model = lightgbm.LGBMClassifier(n_estimators=400, learning_rate=0.12, n_jobs=1, verbose=-1)
    stop = lightgbm.early_stopping(10, verbose=False)
    return model.fit(x[~held], y[~held], eval_set=[(x[held], y[held])], callbacks=[stop])


def auc(model: Any, x: pd.DataFrame, y: pd.Series) -> float:
    return roc_auc_score(y, model.predict_proba(x)[:, 1])


def train(file: str, test_file: str) -> str:
    """Trains LightGBM, and saves it for `predict`."""
    orders = read_orders(file)
    model = boost(features(orders), orders.returned)
    model.booster_.save_model("peer.lightgbm")
    test = read_orders(test_file)
    return f"AUC {auc(model, features(test), test.returned):.4f}"


def pool(shops: list[pd.DataFrame]) -> tuple[pd.DataFrame, np.ndarray, list[np.ndarray]]:
    """Returns all rows, and masks of the test rows, and of the rows of the pooled and each local model."""
    shop = np.repeat(np.arange(len(shops)), [len(rows) for rows in shops])
    test = np.concatenate([np.arange(len(rows)) >= 0.8 * len(rows) for rows in shops])
    return pd.concat(shops, ignore_index=True), test, [shop >= 0, *(shop == i for i in range(len(shops)))]


def try_table(*files: str) -> str:
    """Trains LightGBM on all rows and on each shop's, and tests it on the newest fifth."""
    orders, test, models = pool([read_orders(file) for file in files])
    x = features(orders)
    y = orders.returned
    aucs = [auc(boost(x[rows & ~test], y[rows & ~test]), x[rows & test], y[rows & test]) for rows in models]
    return f"pooled AUC {aucs[0]:.3f}"


def try_items(visitor: str, *files: str) -> str:
    """Finds similar items in all rows and in each shop's, and recommends ten to each test visitor."""
    log, test, models = pool([pd.read_csv(file) for file in files])
    who = pd.factorize(log[visitor])[0]
    item = pd.factorize(log.product_id)[0]

    def matrix(rows: np.ndarray) -> Any:
        shape = who.max() + 1, item.max() + 1
        return scipy.sparse.csr_matrix((np.ones(rows.sum()), (who[rows], item[rows])), shape)

    for rows in models:
        model = CosineRecommender(K=50, num_threads=1)
        model.fit(matrix(rows & ~test), show_progress=False)
        visitors = np.unique(who[rows & test])
        model.recommend(visitors, matrix(rows)[visitors], N=10, filter_already_liked_items=False)
    return ""


def predict(file: str) -> str:
    """Reads a file with polars, and writes it with the probabilities of the model that `train` saved."""
    model = lightgbm.Booster(model_file="peer.lightgbm")
    orders = pl.read_csv(file, try_parse_dates=True)
    when = pl.col("ordered_at").dt
    x = orders.with_columns(hour=when.hour(), weekday=when.weekday() - 1).select(model.feature_name())
    texts = [column for column in x.columns if x[column].dtype == pl.String]
    x = x.with_columns(
        pl.col(column).cast(pl.Enum(model.pandas_categorical[i])).to_physical() for i, column in enumerate(texts)
    )
    orders.with_columns(probability=model.predict(x.to_numpy(), num_threads=1)).write_csv(os.devnull)
    return f"{model.num_trees()} trees"


JOBS: dict[str, Callable[..., str]] = {
    "load": load,
    "train": train,
    "try_table": try_table,
    "try_items": try_items,
    "predict": predict,
}

if __name__ == "__main__":
    started = time.process_time()
    note = JOBS[sys.argv[1]](*sys.argv[2:])
    print(json.dumps([time.process_time() - started, note]))
