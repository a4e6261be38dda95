"""Measures history features on real nodes, from a raw export and without settings.

    pip install pandas scikit-learn lightgbm
    python3 bench/history.py ./choir demand sales.csv.gz --horizon 7
    python3 bench/history.py ./choir returns orders.csv.gz

choir try and choir up see only the rows from before the test period. Each node then predicts one day
at a time from raw rows, and receives only what would have been known. The job does not run again.
"""

import argparse
import io
import json
import time

import lightgbm
import pandas as pd
from parties import Site
from sklearn.metrics import roc_auc_score

DAY = pd.Timedelta(days=1)


class Chain:
    """The nodes that choir up starts for the values of one column."""

    def __init__(self, site: Site, rows: pd.DataFrame, label: str, by: str, flags: list[str]) -> None:
        self.site, self.label, self.by = site, label, by
        rows.to_csv(site.home / "export.csv", index=False)
        print(site.run("try", "export.csv", "--label", label, "--nodes-by", by, "--out", "chain", *flags), flush=True)
        site.start("up", "chain")
        configs = {path.stem.removeprefix(f"{by}-"): str(path) for path in site.home.glob("chain/nodes/*.yaml")}
        self.configs = {value: configs[str(value)] for value in rows[by].unique()}
        for config in self.configs.values():
            while "--horizon" not in flags and not self.is_personalised(config):
                time.sleep(1)

    def is_personalised(self, config: str) -> bool:
        models = json.loads(self.site.run("node", "status", "--config", config, "-o", "json")).get("personal")
        return bool(models) and not models[0].get("due")

    def send(self, rows: pd.DataFrame, shop: object, *command: str) -> str:
        rows.to_csv(self.site.home / "day.csv", index=False)
        return self.site.run(*command, "day.csv", "--config", self.configs[shop])

    def store(self, rows: pd.DataFrame) -> None:
        for shop, own in rows.groupby(self.by):
            self.send(own, shop, "data", "import")

    def predict(self, rows: pd.DataFrame) -> pd.DataFrame:
        return pd.concat(
            pd.read_csv(io.StringIO(self.send(own, shop, "predict", self.label, "--as-is"))).set_axis(own.index)
            for shop, own in rows.drop(columns=self.label).groupby(self.by)
        )


def boost(x: pd.DataFrame, y: pd.Series, train: pd.Series, objective: str) -> pd.Series:
    small = {"num_leaves": 8, "learning_rate": 0.05} if objective == "binary" else {}
    settings = {"objective": objective, "lambda_l2": 10, "verbose": -1, "num_threads": 1, **small}
    return pd.Series(lightgbm.train(settings, lightgbm.Dataset(x[train], y[train])).predict(x), x.index)


def demand(site: Site, rows: pd.DataFrame, horizon: int, flags: list[str]) -> None:
    """Forecasts the last 14 days of FreshRetailNet."""
    date = pd.to_datetime(rows.date)
    days = pd.date_range(end=date.max(), periods=14)
    train, test = date <= days[0] - horizon * DAY, date >= days[0]
    flags += ["--horizon", str(horizon)] if horizon > 1 else []
    flags += ["--keep", "discount", "--keep", "holiday", "--keep", "campaign"]
    chain, served = Chain(site, rows[train], "sales", "store", flags), []
    for day in days:
        served.append(chain.predict(rows[date == day]).value)
        chain.store(rows[date == day - (horizon - 1) * DAY])
    series = rows.groupby(["store", "item"]).sales
    lags = pd.DataFrame({f"lag{k}": series.shift(horizon + k) for k in range(7)})
    x = lags.join(rows[["discount", "holiday", "campaign"]]).assign(weekday=date.dt.day_of_week)
    for name, forecast in {
        "seasonal naive": series.shift(7),
        "moving average": lags.mean(axis=1),
        "LightGBM on lags": boost(x, rows.sales, train, "l2"),
        "choir": pd.concat(served),
    }.items():
        print(f"{name}: WAPE {(forecast - rows.sales)[test].abs().sum() / rows.sales[test].sum():.4f}")


def returns(site: Site, rows: pd.DataFrame, flags: list[str]) -> None:
    """Predicts the newest quarter of Online Retail's orders. Labels are known after 30 days."""
    at = pd.to_datetime(rows["at"])
    start = at.quantile(0.75)

    def export(now: pd.Timestamp, days: int) -> pd.DataFrame:
        known = rows.returned.astype("Int64").where(at <= now - 30 * DAY)
        return rows.assign(returned=known)[(at < now) & (at >= now - days * DAY)]

    chain = Chain(site, export(start, 999), "returned", "shop", ["--label-delay", "30d", *flags])
    test, served = at >= start, []
    for day, orders in rows[test].groupby(at.dt.floor("D")):
        served.append(chain.predict(orders).probability)
        chain.store(export(day + DAY, 40))
    x = rows.drop(columns=["order_id", "at", "returned"])
    x = x.astype({name: "category" for name in ("shop", "country", "customer_id")})
    pooled = boost(x, rows.returned, at < start - 30 * DAY, "binary")
    for name, scores in {"LightGBM with pooled ids": pooled[test], "choir": pd.concat(served).sort_index()}.items():
        print(f"{name}: AUC {roc_auc_score(rows.returned[test], scores):.4f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("choir")
    parser.add_argument("task", choices=["demand", "returns"])
    parser.add_argument("file")
    parser.add_argument("--horizon", type=int, choices=range(1, 8), default=1, help="in days")
    args, flags = parser.parse_known_args()
    with Site(args.choir) as site:
        if args.task == "demand":
            demand(site, pd.read_csv(args.file), args.horizon, flags)
        else:
            returns(site, pd.read_csv(args.file), flags)


if __name__ == "__main__":
    main()
