"""Replays generated demand that grows 5 % a month, beside XGBoost on fixed windows of recent rows.

    pip install pandas xgboost
    python3 bench/trend.py ./choir

Every model is retrained each period. The best window is chosen afterwards, on the evaluated rows.
Further arguments are passed to choir simulate replay.
"""

import argparse
import json

import numpy as np
import pandas as pd
import xgboost
from parties import Site

START = pd.Timestamp("2024-01-01")


def demand(days: int, hours: int, seed: int) -> pd.DataFrame:
    """Returns one series for each of four shops, with a row every so many hours."""
    rng = np.random.default_rng(seed)
    times = pd.date_range(START, periods=days * 24 // hours, freq=f"{hours}h")
    shops = []
    for shop, size in {"north": 60, "south": 100, "east": 140, "west": 200}.items():
        rain, offer = rng.random(len(times)).round(2), rng.random(len(times)) < 0.15
        mean = size * 1.05 ** ((times - START).days / 30.4) * (1 - 0.3 * rain) * (1 + 0.4 * offer)
        mean *= (1 + 0.3 * (times.day_of_week >= 5)) * (1 - 0.5 * np.cos(2 * np.pi * times.hour / 24))
        orders = rng.poisson(mean * rng.gamma(100, 0.01, len(times)))
        shops.append(pd.DataFrame({"time": times, "shop": shop, "rain": rain, "offer": offer, "orders": orders}))
    return pd.concat(shops, ignore_index=True)


def windowed_rmse(rows: pd.DataFrame, window: int, first: int, every: int) -> float:
    x = pd.get_dummies(rows[["shop", "rain", "offer"]]).assign(hour=rows.time.dt.hour, weekday=rows.time.dt.day_of_week)
    day, errors = (rows.time - START).dt.days, []
    for start in range(first, day.max() + 1, every):
        train, test = day.between(start - window, start - 1), day.between(start, start + every - 1)
        settings = {"eta": 0.1, "max_depth": 4, "nthread": 1}
        model = xgboost.train(settings, xgboost.DMatrix(x[train], rows.orders[train]), 150)
        errors.append(model.predict(xgboost.DMatrix(x[test])) - rows.orders[test])
    return float(np.sqrt((pd.concat(errors) ** 2).mean()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("choir")
    parser.add_argument("--days", type=int, default=728)
    parser.add_argument("--hours", type=int, default=6, help="the time between rows")
    parser.add_argument("--every", type=int, default=14, help="days per period")
    parser.add_argument("--data-seed", type=int, default=1)
    args, flags = parser.parse_known_args()
    rows, first = demand(args.days, args.hours, args.data_seed), args.days // 2 // args.every * args.every
    for window in 7, 14, 28, 56, 112, args.days:
        print(f"XGBoost on {window} days: RMSE {windowed_rmse(rows, window, first, args.every):.1f}", flush=True)
    with Site(args.choir) as site:
        rows.to_csv(site.home / "demand.csv", index=False)
        start = (START + pd.Timedelta(days=first)).date()
        command = f"simulate replay demand.csv --label orders --nodes-by shop --every {args.every}d --from {start}"
        result = json.loads(site.run(*command.split(), "--keep=rain", "--keep=offer", "-o", "json", *flags))
    for key in "served", "first_model", "trivial":
        print(f"choir, {key}: RMSE {result[key]['rmse']:.1f}")


if __name__ == "__main__":
    main()
