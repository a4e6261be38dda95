"""The comparisons. Each section prepares its inputs, and yields what to time."""

import json
import re
from collections.abc import Callable, Generator
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pandas as pd
from costs import Cost, Federation, choir, federation, peer
from inputs import events, open_orders, orders, purchases, save

ROLES = ["--label", "returned", "--key", "order_id", "--owner", "customer_id"]
EXTRA = 90  # further columns of a wide table


class Size(NamedTuple):
    """Numbers of rows, except for `items`."""

    narrow: int
    wide: int
    train: int
    shop: int
    log: int
    items: int
    open: int


SIZES = {
    "small": Size(narrow=20_000, wide=4_000, train=20_000, shop=3_000, log=5_000, items=300, open=2_000),
    "large": Size(narrow=1_000_000, wide=200_000, train=300_000, shop=50_000, log=100_000, items=5_000, open=250_000),
}


class Comparison(NamedTuple):
    task: str
    rows: str
    ours: Callable[[], Cost]
    peer: str
    theirs: Callable[[], Cost]
    goal: float | None  # the highest ratio on large inputs


Comparisons = Generator[Comparison]


def draft(file: str) -> Cost:
    return choir("data", "schema", "--draft", file, *ROLES)


def shops(name: str, make: Callable[[int], pd.DataFrame], seed: int) -> list[str]:
    return [save(f"{name}-{i}.csv", make(seed + i)) for i in range(3)]


def imports(size: Size, seed: int) -> Comparisons:
    small = shops("small", partial(orders, 1_000), seed)
    with federation("store", draft(small[0]).output, small) as up:
        for rows, extra in (size.narrow, 0), (size.wide, EXTRA):
            table = orders(rows, seed, extra)
            shape = f"{rows:,} × {table.shape[1]}"
            csv = save("table.csv", table)
            parquet = save("table.parquet", table)
            Path("store/t.yaml").write_text(re.sub(r"(?m)^name: .*", "name: t", draft(csv).output))
            ours = partial(first_import, up, csv)
            yield Comparison("import CSV", shape, ours, "DuckDB", partial(peer, "load", csv), 1.5)
            yield Comparison("draft", shape, partial(draft_cost, csv), "choir's import", ours, 1.5)
            ours = partial(first_import, up, parquet)
            goal = 4 if extra else None
            yield Comparison("import Parquet", shape, ours, "DuckDB", partial(peer, "load", parquet), goal)


def draft_cost(file: str) -> Cost:
    return Cost(draft(file).seconds)


def first_import(up: Federation, file: str) -> Cost:
    cost = up.choir("data", "import", "--table", "t", "--schema", "t.yaml", file)
    up.choir("data", "drop", "t", "--yes")
    return cost


def trees(size: Size, seed: int) -> Comparisons:
    for rows, extra, goal in (size.train, 0, 1.0), (size.train // 6, EXTRA, None):
        table = orders(rows, seed, extra)
        file = save("train.csv", table)
        test = save("test.csv", orders(10_000, seed + 1, extra))
        Path("train.yaml").write_text(draft(test).output)
        theirs = partial(peer, "train", file, test)
        yield Comparison("train", f"{rows:,} × {table.shape[1]}", partial(train, file, test), "LightGBM", theirs, goal)


def train(file: str, test: str) -> Cost:
    options = "--schema train.yaml --model trees --out trees.safetensors --force -o json".split()
    cost = choir("train", "--data", file, "--test", test, *options)
    return Cost(cost.seconds, f"AUC {json.loads(cost.output)['test']['auc']:.4f}")


def tries(size: Size, seed: int) -> Comparisons:
    files = shops("orders", partial(orders, size.shop), seed)
    theirs = partial(peer, "try_table", *files)
    yield Comparison("try, table", f"3 × {size.shop:,}", partial(try_cost, *files, *ROLES), "LightGBM", theirs, 8)

    shape = f"3 × {size.log:,}"
    files = shops("baskets", partial(purchases, size.log, size.items), seed)
    ours = partial(try_cost, *files, "--label", "product_id", "--baskets", "--owner", "customer_id")
    yield Comparison("try, baskets", shape, ours, "implicit", partial(peer, "try_items", "customer_id", *files), 8)

    files = shops("events", partial(events, size.log, size.items), seed)
    theirs = partial(peer, "try_items", "session_id", *files)
    yield Comparison("try, events", shape, partial(try_cost, *files), "implicit", theirs, 8)


def try_cost(*arguments: str) -> Cost:
    return Cost(choir("try", *arguments, "--out", "tried", "--force").seconds)


def predictions(size: Size, seed: int) -> Comparisons:
    files = shops("orders", partial(orders, size.shop), seed)
    peer("train", save("pooled.csv", pd.concat(orders(size.shop, seed + i) for i in range(3))), files[0])
    later = open_orders(orders(size.shop, seed), size.open)
    file = save("open.csv", later)
    theirs = partial(peer, "predict", file)
    shape = f"{size.open:,}"
    with federation("serving", draft(files[0]).output, files) as up:
        choir("model", "pull", "m", "--to", "m.safetensors", directory="serving")

        def with_model_file() -> Cost:
            return Cost(choir("predict", "serving/m.safetensors", file).seconds)

        def with_node() -> Cost:
            # The node logs only the first prediction for an order, so each turn has new orders.
            later["order_id"] = "N" + later.order_id
            return up.choir("predict", "m", save("new.csv", later))

        yield Comparison("predict, model file", shape, with_model_file, "polars, LightGBM", theirs, 0.7)
        yield Comparison("predict, node", shape, with_node, "polars, LightGBM", theirs, 2)


SECTIONS = {"imports": imports, "trees": trees, "tries": tries, "predictions": predictions}
