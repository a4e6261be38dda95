"""Generates the input files."""

from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.csv
import pyarrow.parquet

DAY = 86_400  # seconds


def words(prefix: str, numbers: np.ndarray) -> np.ndarray:
    return np.char.add(prefix, numbers.astype(str))


def times(start: str, seconds: np.ndarray) -> np.ndarray:
    return np.datetime64(start, "s") + seconds.astype("timedelta64[s]")


def orders(rows: int, seed: int, extra: int = 0) -> pd.DataFrame:
    """Returns orders of 400 days: a key, a customer, a time, seven inputs, `extra` more inputs, and a label."""
    rng = np.random.default_rng(seed)
    common = np.random.default_rng(99)  # all shops have the same effects
    customers = max(rows // 10, 50)
    customer = rng.integers(0, customers, rows)
    brand = (200 * rng.random(rows) ** 2).astype(int)
    category = rng.integers(0, 12, rows)
    payment = rng.integers(0, 4, rows)
    table: dict[str, Any] = {
        "order_id": words(f"A{seed}-", np.arange(rows)),
        "customer_id": words(f"c{seed}x", customer),
        "ordered_at": times("2025-06-01", np.sort(rng.integers(0, 400 * DAY, rows))),
        "category": words("kind", category),
        "brand": words("brand", brand),
        "payment": words("pay", payment),
        "price": rng.lognormal(3.5, 0.7, rows).clip(1, 900).round(2),
        "items": rng.integers(1, 7, rows),
        "discount": rng.integers(0, 6, rows) * 10,
        "weight": rng.gamma(2, 0.8, rows).clip(0, 12).round(3),
    }
    logit = common.normal(0, 0.5, 200)[brand] + common.normal(0, 0.6, 12)[category] - 1.8
    logit += 0.8 * (payment == 2) * (table["items"] > 2) + 0.6 * np.sin(2 * np.log(table["price"]))
    logit += table["discount"] * table["weight"] / 150 + rng.normal(0, 0.5, customers)[customer]
    for j in range(extra):
        x = rng.normal(0, 1, rows).clip(-4, 4)
        logit += x * 0.5 / (1 + j) * (1 + category % 2)
        table[f"x{j}"] = words("v", (x + 4).astype(int)) if j % 5 == 4 else x.round(3)
    table["returned"] = (rng.random(rows) < 1 / (1 + np.exp(-logit))).astype(int)
    return pd.DataFrame(table)


def open_orders(history: pd.DataFrame, rows: int) -> pd.DataFrame:
    """Returns orders of the day after the history, without labels."""
    later = history.drop(columns="returned").sample(rows, replace=True, random_state=0)
    number = np.arange(rows)
    return later.assign(order_id=words("B", number), ordered_at=times("2026-07-06", number * DAY // rows))


def events(rows: int, items: int, seed: int) -> pd.DataFrame:
    """Returns sessions of eight events, each of which walks through similar items."""
    rng = np.random.default_rng(seed)
    session, position = np.divmod(np.arange(rows), 8)
    sessions = session[-1] + 1
    item = ((items * rng.random(sessions) ** 2).astype(int)[session] + rng.integers(-6, 7, rows)) % items
    return pd.DataFrame(
        {
            "event_time": times("2026-06-01", session * (90 * DAY // sessions) + position),
            "session_id": words(f"s{seed}x", session),
            "user_id": words(f"u{seed}x", rng.integers(0, max(rows // 80, 30), sessions)[session]),
            "event_type": rng.choice(["view", "cart", "purchase"], rows, p=[0.85, 0.1, 0.05]),
            "product_id": words("p", item),
        }
    )


def purchases(rows: int, items: int, seed: int) -> pd.DataFrame:
    """Returns the sessions of `events` as baskets."""
    log = events(rows, items, seed).drop(columns="event_type")
    log["event_time"] = log.groupby("session_id").event_time.transform("min")
    return log.rename(columns={"session_id": "order_id", "user_id": "customer_id", "event_time": "ordered_at"})


def save(name: str, frame: pd.DataFrame) -> str:
    """Writes CSV or Parquet, and returns the file's absolute path."""
    table = pa.Table.from_pandas(frame, preserve_index=False)
    if name.endswith(".parquet"):
        pa.parquet.write_table(table, name)
    else:
        pa.csv.write_csv(table, name, pa.csv.WriteOptions(quoting_style="none", quoting_header="none"))
    return str(Path(name).resolve())
