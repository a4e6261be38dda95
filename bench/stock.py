"""Measures how often the stock of choir predict --cover lasts two weeks, on real nodes without settings.

    pip install pandas scikit-learn statsforecast
    python3 bench/stock.py ./choir fresh-retail|online-retail|store-chain FILE

The job trains once. Before each later order, the nodes import the days since the previous one. The rivals
smooth each item's seasonally adjusted sales with statsforecast. The textbook adds a normal quantile of that
method's one-day errors, times the root of the number of days.
"""

import argparse
import io
from statistics import NormalDist

import numpy as np
import pandas as pd
from forecast import DAY, HORIZON, fresh_retail, online_retail
from parties import Site
from statsforecast.models import SimpleExponentialSmoothingOptimized

LEVELS = 0.8, 0.9, 0.95
# The first day of the first order, and the days between orders.
SCHEDULES = {"fresh-retail": ("2024-05-01", 5), "online-retail": ("2011-06-20", 11), "store-chain": ("2018-05-01", 25)}


def store_chain(path: str) -> pd.DataFrame:
    """Returns daily totals without their zeros. The whole chain is one node."""
    rows = pd.read_csv(path, parse_dates=["date"]).query("sales > 0")
    item = "s" + rows.store.astype(str) + "-" + rows["item"].astype(str)
    return pd.DataFrame({"node": "shop", "item": item, "time": rows.date, "quantity": rows.sales.round()})


def textbook(daily: pd.DataFrame, date: pd.Timestamp) -> pd.DataFrame:
    """Returns each item's sales in the period, and the textbook's stock. `daily` has one shop's open days."""
    past = daily[daily.index < date].tail(168)
    period = daily[date : date + (HORIZON - 1) * DAY]
    weekdays = past.sum(axis=1).groupby(past.index.dayofweek).mean() / past.sum(axis=1).mean()
    then, ahead = (weekdays.reindex(days.index.dayofweek).fillna(1).to_numpy() for days in (past, period))
    rows = {}
    for item, sales in past.items():
        y = (sales.to_numpy(float) / then)[sales.cumsum().to_numpy() > 0]
        if len(y) < 7 or not y[-78:].any():
            continue
        fit = SimpleExponentialSmoothingOptimized().forecast(y, 1, fitted=True)
        expected = fit["mean"][0] * ahead.sum()
        spread = np.sqrt(np.nanmean((y - fit["fitted"]) ** 2) * (ahead**2).sum())
        stock = {f"textbook {p}": expected + NormalDist().inv_cdf(p) * spread for p in LEVELS}
        rows[str(item)] = {"sold": period[item].sum(), **stock}
    return pd.DataFrame(rows).T


def order(site: Site, node: str) -> pd.DataFrame:
    """Returns a node's stock for each item."""
    columns = {}
    for p in LEVELS:
        flags = "--next", str(HORIZON), "--cover", str(p), "--config", f"demand/nodes/{node}.yaml", "--wait", "10m"
        rows = pd.read_csv(io.StringIO(site.run("predict", "quantity", *flags)), dtype={"item": str})
        columns[f"choir {p}"] = rows.set_index("item").stock
    return pd.DataFrame(columns)


def measure(choir: str, lines: pd.DataFrame, first: pd.Timestamp, every: int) -> pd.DataFrame:
    shops = {str(node): own.drop(columns="node") for node, own in lines.groupby("node")}
    whole, parts = (lines.quantity % 1 == 0).all(), []
    with Site(choir) as site:
        for node, own in shops.items():
            own[own.time < first].to_csv(site.home / f"{node}.csv", index=False)
        task = "--label", "quantity", "--history", "item", "--horizon", f"{HORIZON}d", "--out", "demand"
        site.run("try", *(f"{node}.csv" for node in shops), *task)
        site.start("up", "demand")
        for date in pd.date_range(first, lines.time.max() - HORIZON * DAY, freq=f"{every}D"):
            for node, own in shops.items():
                if date > first:
                    own[own.time.between(date - every * DAY, date, "left")].to_csv(site.home / "new.csv", index=False)
                    site.run("data", "import", "new.csv", "--as-is", "--config", f"demand/nodes/{node}.yaml")
                daily = own.groupby([own.time.dt.floor("D"), "item"]).quantity.sum().unstack(fill_value=0)
                rivals = textbook(daily, date).clip(lower=0)
                parts.append((rivals.round() if whole else rivals).join(order(site, node)).fillna(0).assign(date=date))
    return pd.concat(parts)


def report(rows: pd.DataFrame) -> None:
    print(f"{len(rows)} orders on {rows.date.nunique()} dates")
    losses = {}
    for method in "choir", "textbook":
        short = pd.DataFrame({p: rows.sold - rows[f"{method} {p}"] for p in LEVELS})
        losses[method] = sum(np.maximum(p * short[p], (p - 1) * short[p]).sum() for p in LEVELS)
        print(f"{method}: coverage", ", ".join(f"{(short[p] <= 0).mean():.3f} at {p}" for p in LEVELS))
    print(f"pinball loss over the textbook's: {losses['choir'] / losses['textbook']:.3f}")


def main() -> None:
    readers = {"fresh-retail": fresh_retail, "online-retail": online_retail, "store-chain": store_chain}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("choir")
    parser.add_argument("data", choices=list(readers))
    parser.add_argument("file")
    args = parser.parse_args()
    first, every = SCHEDULES[args.data]
    report(measure(args.choir, readers[args.data](args.file), pd.Timestamp(first), every))


if __name__ == "__main__":
    main()
