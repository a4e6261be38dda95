"""Compares choir query with pandas on the pooled rows that may be counted.

    go build ./cmd/choir && python3 bench/query_pandas.py [--choir ./choir] [--rows N]

It starts a coordinator and three nodes on loopback, gives each node seeded orders, and asks questions. Counts and
sums must be equal, means equal as floats, and quantiles within 1 % of rank. It exits with 1 if one is not. It needs
numpy and pandas.
"""

import argparse
import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

CATEGORIES = ["books", "toys", "garden", "rare"]
SCHEMA = f"""name: orders
unit: order
label: returned
grow: true
columns:
  - {{name: order, key: true}}
  - {{name: customer, owner: true}}
  - {{name: at, kind: time, zone: Europe/Berlin}}
  - {{name: category, kind: category, categories: [{", ".join(CATEGORIES)}]}}
  - {{name: paid, kind: category, categories: [card, cash]}}
  - {{name: amount, kind: numeric, min: 0, max: 2000}}
  - {{name: price, kind: numeric, min: 0, max: 1e9}}
  - {{name: latitude, kind: numeric, min: -90, max: 90}}
  - {{name: returned, kind: boolean, required: true}}
"""
# Flags of each question, and the rows that they select.
QUESTIONS: list[tuple[str, Callable[[pd.DataFrame], pd.DataFrame]]] = [
    ("--by category --sum amount --where paid=card", lambda t: t[t.paid == "card"]),
    ("--sum amount,price,latitude --quantiles amount,price,latitude --percent 1,10,50,90,99", lambda t: t),
    ("--by category,paid --mean latitude --quantiles amount,price,latitude", lambda t: t),
    (
        "--by day --sum amount --median price --from 2026-03-25 --to 2026-04-02",
        lambda t: t[t["at"].between("2026-03-25", "2026-04-02")],
    ),
    ("--by day,category --sum amount --median amount --from 2026-03-01 --to 2026-04-30", lambda t: t),
    (
        "--by returned --count --where category=toys --where category=rare",
        lambda t: t[t.category.isin(["toys", "rare"])],
    ),
    ("", lambda t: t),
]


def orders(shop: int, rows: int) -> pd.DataFrame:
    """Returns a shop's file: skewed amounts that pass the schema's max, tied prices, close latitudes, and gaps."""
    rng = np.random.default_rng(shop)
    start = pd.Timestamp("2026-03-20", tz="UTC")
    table = pd.DataFrame(
        {
            "order": [f"o{shop}-{i}" for i in range(rows)],
            "customer": [f"c{i}" for i in rng.integers(rows // 4, size=rows)],
            "at": (start + pd.to_timedelta(rng.integers(20 * 86400, size=rows), "s")).strftime("%Y-%m-%dT%H:%M:%SZ"),
            "category": rng.choice([*CATEGORIES, "new", ""], rows, p=[0.5, 0.3, 0.15, 0.004, 0.026, 0.02]),
            "paid": rng.choice(["card", "cash"], rows),
            "amount": [f"{x:.2f}" for x in rng.lognormal(3 + shop / 2, 1.6, rows)],
            "price": rng.choice(["0", "9.99", "19.95", "19.99", "1299.95", "1299.99"], rows),
            "latitude": [f"{x:.6f}" for x in rng.normal(52.5 + shop / 50, 0.02, rows)],
            "returned": rng.choice(["true", "false"], rows),
        }
    )
    table.loc[rng.random(rows) < 0.1, "amount"] = ""
    return table


def as_grouped(table: pd.DataFrame) -> pd.DataFrame:
    """Returns the rows with the names that their groups have in an answer."""
    days = pd.to_datetime(table["at"]).dt.tz_convert("Europe/Berlin").dt.strftime("%Y-%m-%d")
    return table.assign(at=days, category=table.category.replace({"new": "(other)", "": "(missing)"}))


def countable(rows: pd.DataFrame) -> pd.DataFrame:
    """Returns the rows of one cell that are in shops with ten customers in it."""
    return rows[rows.groupby("shop").customer.transform("nunique") >= 10]


def check_measure(got: dict[str, Any], cell: pd.DataFrame) -> float:
    """Checks a measure of a cell, and returns the largest error of rank."""
    rows = countable(cell[cell[got["column"]] != ""])
    texts = rows[got["column"]]
    assert (got["values"], got["nodes"]) == (len(rows), rows.shop.nunique()), got
    if "sum" in got:
        total = sum(map(Decimal, texts))
        assert got["sum"] == total and float(got["mean"]) == float(Fraction(total) / len(rows)), (got, total)
    worst, values = 0.0, texts.map(float)
    assert all(min(p, 100 - p) * len(rows) < 500 for p in got.get("withheld_percents", [])), got
    assert "coarse_percents" not in got, got
    for q in got.get("quantiles", []):
        x, share = float(q["value"]), float(q["percent"]) / 100
        worst = max(worst, (values < x).mean() - share, share - (values <= x).mean())
    assert worst <= 0.01 + 1e-12, (got, worst)
    return worst


def check(answer: dict[str, Any], pooled: pd.DataFrame) -> tuple[int, float]:
    """Checks all tables of an answer, and returns the number of cells and the largest error of rank."""
    cells, worst = 0, 0.0
    for table in answer["tables"]:
        groups = pooled.groupby(table["by"]) if table["by"] else [((), pooled)]
        want = {key: rows for key, rows in groups if len(countable(rows))}
        assert {tuple(c["group"]) for c in table["cells"]} == set(want), table["by"]
        for cell in table["cells"]:
            rows = countable(want[tuple(cell["group"])])
            assert (cell["rows"], cell["nodes"]) == (len(rows), rows.shop.nunique()), cell
            worst = max([worst] + [check_measure(m, rows) for m in cell.get("measures", [])])
            cells += 1
    return cells, worst


class Fleet:
    """Runs choir in a directory, and stops its daemons at the end."""

    def __init__(self, choir: str, home: Path, stack: contextlib.ExitStack) -> None:
        self.choir, self.home, self.stack = choir, home, stack
        (home / "pass").touch(0o600)
        (home / "pass").write_text("only for this comparison\n")
        self.env = {"PATH": os.environ["PATH"], "HOME": str(home), "USER": "ada", "CHOIR_PASSPHRASE_FILE": "pass"}

    def start(self, line: str) -> None:
        daemon = subprocess.Popen(
            [self.choir, *line.split()],
            cwd=self.home,
            env=self.env,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        self.stack.callback(daemon.wait)
        self.stack.callback(daemon.terminate)

    def run(self, line: str, until: Callable[[str], bool] | None = None) -> subprocess.CompletedProcess[str]:
        for _ in range(120 if until else 1):
            done = subprocess.run(
                [self.choir, *line.split()], cwd=self.home, env=self.env, capture_output=True, text=True
            )
            if done.returncode == 0 and (until is None or until(done.stdout)):
                return done
            time.sleep(0.25)
        sys.exit(f"choir {line}: {done.stderr}")

    def found(self, files: list[pd.DataFrame]) -> None:
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            port = free.getsockname()[1]
        (self.home / "orders.yaml").write_text(SCHEMA)
        (self.home / "c.yaml").write_text(f"name: c1\ncluster: shop\naddress: 127.0.0.1:{port}\ndir: c1\n")
        self.start("coordinator --bootstrap --config c.yaml --root-key root.key")
        self.run("cluster status -o json", lambda out: '"protocol":1' not in out)
        self.run(f"token create --uses {len(files)} --out fleet.token")
        for i in range(len(files)):
            (self.home / f"n{i}.yaml").write_text(f'name: n{i}\ndir: n{i}\nhttp: ""\nqueries: exact\n')
            self.start(f"node --join-file fleet.token --config n{i}.yaml")
        self.run("cluster nodes", lambda out: out.count(" present") == len(files))
        for i, table in enumerate(files):
            table.to_csv(self.home / "rows.csv", index=False)
            self.run(f"data import --config n{i}.yaml --schema orders.yaml rows.csv")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--choir", default="./choir")
    parser.add_argument("--rows", type=int, default=40_000, help="of the largest shop")
    args = parser.parse_args()
    files = [orders(shop, args.rows // 5**shop) for shop in range(3)]
    pooled = as_grouped(pd.concat([t.assign(shop=i) for i, t in enumerate(files)], ignore_index=True))
    with tempfile.TemporaryDirectory() as home, contextlib.ExitStack() as stack:
        fleet = Fleet(os.path.abspath(args.choir), Path(home), stack)
        fleet.found(files)
        for flags, select in QUESTIONS:
            began = time.monotonic()
            done = fleet.run(f"query --schema orders.yaml -o json {flags}")
            took, answer = time.monotonic() - began, json.loads(done.stdout, parse_float=Decimal)
            assert answer["nodes"] == len(files), answer["not_answered"]
            cells, worst = check(answer, select(pooled))
            rounds = 1 + done.stderr.count("repeating the query")
            print(f"equal: {cells} cells, rank within {worst:.2%}, rounds: {rounds}, {took:.1f} s: {flags}")


if __name__ == "__main__":
    main()
