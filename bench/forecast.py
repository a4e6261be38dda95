"""Measures two-week forecasts on real nodes, from raw exports and without settings, beside statsforecast.

    pip install pandas scikit-learn statsforecast
    python3 bench/forecast.py ./choir fresh-retail sales.csv.gz
    python3 bench/forecast.py ./choir online-retail purchases.csv.gz

For each forecast date, choir try and choir up see only the earlier rows. Every item that has sold by
then is scored, and one that choir leaves out counts as a forecast of 0. Further flags go to choir try.
"""

import argparse
import io

import pandas as pd
from parties import Site
from statsforecast.models import AutoETS, CrostonClassic, CrostonOptimized, CrostonSBA

HORIZON, DAY = 14, pd.Timedelta(days=1)
DATES = {
    "fresh-retail": ["2024-05-29", "2024-06-02", "2024-06-07", "2024-06-12"],
    "online-retail": ["2011-08-22", "2011-09-14", "2011-10-07", "2011-11-01", "2011-11-24"],
}


def fresh_retail(path: str) -> pd.DataFrame:
    """Returns daily totals without their zeros. Each store is a node."""
    rows = pd.read_csv(path, parse_dates=["date"]).rename(columns={"date": "time", "sales": "quantity"})
    return rows[rows.quantity > 0].assign(node="store-" + rows.store.astype(str)).drop(columns="store")


def online_retail(path: str, first_rank: int = 0) -> pd.DataFrame:
    """Returns the lines of 300 items at evenly spaced ranks of popularity. Each line is one unit."""
    lines = pd.read_csv(path)
    lines = lines[lines["item"].isin(lines["item"].value_counts().index[first_rank::12][:300])]
    at = pd.Timestamp("2010-12-01") + pd.to_timedelta(lines.minute, unit="min")
    return lines.drop(columns="minute").assign(time=at, quantity=1, node="shop")


def rivals(lines: pd.DataFrame, date: pd.Timestamp) -> pd.DataFrame:
    """Returns what was sold, and the rivals' forecasts, by node, item and lead time."""
    daily = lines.groupby(["node", "item", lines.time.dt.floor("D")]).quantity.sum().unstack(fill_value=0)
    daily = daily.reindex(columns=pd.date_range(daily.columns.min(), date + (HORIZON - 1) * DAY), fill_value=0)
    parts = []
    for (node, item), y in zip(daily.index, daily.to_numpy(float), strict=True):
        past, sold = y[:-HORIZON], y[-HORIZON:]
        if not past.any():
            continue
        past = past[past.nonzero()[0][0] :]
        part = pd.DataFrame({"node": node, "item": item, "lead": range(1, HORIZON + 1), "sold": sold})
        for window in 7, 14, 28, 56:
            part[f"moving average {window}"] = past[-window:].mean()
        for model in AutoETS(season_length=7), CrostonClassic(), CrostonOptimized(), CrostonSBA():
            part[model.alias] = model.forecast(past, HORIZON)["mean"].clip(0) if len(past) > 14 else past.mean()
        parts.append(part)
    return pd.concat(parts).set_index(["node", "item", "lead"])


def served(site: Site, nodes: list[str], date: pd.Timestamp, *flags: str) -> pd.DataFrame:
    """Returns the forecasts of running nodes."""
    parts = []
    for node in nodes:
        config = ("--config", f"demand/nodes/{node}.yaml")
        text = site.run("predict", "quantity", "--next", str(HORIZON), "--wait", "10m", *config, *flags)
        parts.append(pd.read_csv(io.StringIO(text), parse_dates=["time"]).assign(node=node))
    rows = pd.concat(parts).rename(columns={"window_low": "low", "window_high": "high"})
    # An export that ends before a closed day makes the forecast start earlier.
    rows["lead"] = (rows.time - date).dt.days + 1
    return rows.set_index(["node", "item", "lead"])[["value", "low", "high"]]


def measure(choir: str, lines: pd.DataFrame, date: pd.Timestamp, flags: list[str]) -> pd.DataFrame:
    nodes = list(lines.node.unique())
    with Site(choir) as site:
        for node, own in lines[lines.time < date].groupby("node"):
            own.drop(columns="node").to_csv(site.home / f"{node}.csv", index=False)
        task = ["--label", "quantity", "--history", "item", "--horizon", f"{HORIZON}d", "--out", "demand"]
        site.run("try", *(f"{node}.csv" for node in nodes), *task, *flags)
        site.start("up", "demand")
        forecast = served(site, nodes, date)
    return rivals(lines, date).join(forecast).fillna(0).rename(columns={"value": "choir"})


def report(title: str, rows: pd.DataFrame) -> pd.DataFrame:
    """Prints one line, and returns the RMSE of every method."""
    squares = rows.drop(columns=["sold", "low", "high"]).sub(rows.sold, axis=0) ** 2
    rmse = pd.DataFrame({f"days 1-{n}": squares.query(f"lead <= {n}").mean() ** 0.5 for n in (3, HORIZON)})
    short, long = rmse.loc["choir"] / rmse.drop("choir").min()
    covered = rows.sold.between(rows.low, rows.high).mean()
    print(
        f"{title}: RMSE over the best rival's {short:.3f} and {long:.3f}; forecast over sold "
        f"{rows.choir.sum() / rows.sold.sum():.2f}; intervals cover {covered:.0%}",
        flush=True,
    )
    return rmse


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("choir")
    parser.add_argument("data", choices=list(DATES))
    parser.add_argument("file")
    parser.add_argument("--dates", nargs="+", help="the first day of each forecast")
    args, flags = parser.parse_known_args()
    lines = fresh_retail(args.file) if args.data == "fresh-retail" else online_retail(args.file)
    results = []
    for date in args.dates or DATES[args.data]:
        results.append(measure(args.choir, lines, pd.Timestamp(date), flags))
        report(date, results[-1])
    print(report("all dates", pd.concat(results)).round(4))


if __name__ == "__main__":
    main()
