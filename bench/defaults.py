"""Measures jobs without settings on public data, for docs/reference/defaults.md and docs/reference/trees.md.

    CHOIR_DATA=DIR python3 bench/defaults.py [--choir ./choir] [--trees] [--masked] [--xgboost]
                                             [--epsilon E] [--codec none] [--worse] [--seeds N]
                                             [--interval] [TABLE ...]

For each table it drafts a schema, simulates the default job with three seeds, and prints the mean
figure on the test rows, of the shared model and of the nodes' personal models. It exits with 1 if
one misses its bound. DIR has online-shoppers, sba-loans, green-taxi and banking77. It needs numpy
and pandas, and for --xgboost also xgboost.

--worse counts, for each seed, the nodes whose served answers are clearly worse than those of gentle
XGBoost on the node's rows alone, and than those of the shared model. It takes the 70 nodes of
shoppers, lenders and taxi unless tables are named, and needs xgboost and go.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd


@dataclass
class Table:
    rows: pd.DataFrame  # a column node, if there is one, says who holds a row
    test: np.ndarray  # true for test rows
    label: str
    figure: str  # key in choir's results
    bound: float
    partition: str = "{kind: natural}"


def shoppers(data: Path) -> Table:
    s = pd.read_csv(data / "online-shoppers/online_shoppers_intention.csv")
    test = s.index.isin(s.groupby("Revenue").sample(frac=0.2, random_state=0).index)
    rows = s.drop(columns="Region").assign(node="n" + s.Region.astype(str))
    return Table(rows, test, "Revenue", "auc", 0.925)


def loans(data: Path) -> Table:
    s = pd.read_csv(data / "sba-loans/loans.csv.gz")
    rows = s.drop(columns=["state", "lender", "naics"]).assign(
        sector=s.naics // 10000,
        share=(s.sba_appv / s.gr_appv).round(3),
        node="n" + s.state.replace("DC", "MD"),
    )
    return Table(rows, s.index % 5 == 4, "default", "auc", 0.790)


def lenders(data: Path) -> Table:
    t = loans(data)
    t.rows["node"] = "n" + pd.read_csv(data / "sba-loans/loans.csv.gz").lender.astype(str)
    return t


def taxi(data: Path) -> Table:
    s = pd.read_csv(data / "green-taxi/trips.csv.gz")
    rows = s[["zone", "dropoff", "miles"]].assign(
        hour=s.minute // 60 % 24,
        weekday=(s.minute // 1440 + 4) % 7,
        node="n" + s.zone.astype(str),
        minutes=(s.seconds / 60).round(3),
    )
    return Table(rows, (s.minute >= 34560).to_numpy(), "minutes", "rmse", 4.15)


def rare(_: Path) -> Table:
    """Made up: one of ten numbers causes 0.3 % positives. Many test rows keep the AUC steady."""
    rng = np.random.default_rng(1)
    rows = pd.DataFrame(rng.normal(size=(24_000 + 60_000, 10)).round(3), columns=list("abcdefghij"))
    rows["fraud"] = rng.random(len(rows)) < 1 / (1 + np.exp(6.8 - 1.5 * rows.a))
    return Table(rows, rows.index >= 24_000, "fraud", "auc", 0.78, "{kind: iid, nodes: 50}")


def banking77(data: Path) -> Table:
    train, test = (pd.read_csv(data / f"banking77/{part}.csv") for part in ("train", "test"))
    rows = pd.concat([train, test], ignore_index=True)
    partition = "{kind: dirichlet, alpha: 0.5, nodes: 20}"
    return Table(rows, rows.index >= len(train), "category", "accuracy", 0.88, partition)


TABLES: dict[str, Callable[[Path], Table]] = {
    f.__name__: f for f in (shoppers, loans, lenders, taxi, rare, banking77)
}
TREES_BOUNDS = {"shoppers": 0.930, "loans": 0.803, "lenders": 0.803, "taxi": 3.90, "rare": 0.78}
WORSE_TABLES = ["shoppers", "lenders", "taxi"]
GENTLE = {"eta": 0.1, "max_depth": 3}  # on small nodes XGBoost's defaults overfit


def simulate(choir: str, t: Table, home: Path, keys: str, seeds: int) -> list[dict]:
    """Returns choir's result for each seed. keys are further lines of the experiment.

    The files of a run go into the directory home/SEED.
    """

    def run(*args: str) -> str:
        done = subprocess.run([choir, *args], cwd=home, capture_output=True, text=True, check=False)
        if done.returncode:
            sys.exit(done.stderr)
        return done.stdout

    for name, rows in (("all", t.rows), ("train", t.rows[~t.test]), ("test", t.rows[t.test])):
        rows.to_csv(home / f"{name}.csv", index=False)
    flags, by = (["--nodes-by", "node"], ", by: node") if "node" in t.rows else ([], "")
    draft = run("data", "schema", "--draft", "all.csv", "--label", t.label, *flags)
    (home / "schema.yaml").write_text(draft)
    (home / "x.yaml").write_text(
        f"data: {{path: train.csv, test: test.csv, schema: schema.yaml{by}}}\n"
        f"partition: {t.partition}\nevaluation: {{every: 1000}}\n{keys}"
    )
    command = ("simulate", "run", "x.yaml", "-o", "json")
    return [
        json.loads(run(*command, "--set", f"seeds=[{seed}]", "--out", str(seed)))
        for seed in range(seeds)
    ]


def xgboost(t: Table, groups: np.ndarray, settings: dict) -> np.ndarray:
    """Returns XGBoost's answers for the test rows. Each group trains its own 100 trees."""
    import xgboost as xgb

    x, y = t.rows.drop(columns=["node", t.label]), t.rows[t.label].to_numpy(float)
    x = x.astype({c: float if pd.api.types.is_numeric_dtype(x[c]) else "category" for c in x})
    goal = {"objective": "binary:logistic" if t.figure == "auc" else "reg:squarederror", "nthread": 1}
    answers = np.zeros(len(y))
    for group in set(groups[t.test]):
        train, test = (groups == group) & ~t.test, (groups == group) & t.test
        rows = xgb.DMatrix(x[train], y[train], enable_categorical=True)
        trees = xgb.train(goal | settings, rows, 100)
        answers[test] = trees.predict(xgb.DMatrix(x[test], enable_categorical=True))
    return answers[t.test]


def figure(t: Table, p: np.ndarray) -> float:
    """Returns the AUC or the RMSE of answers for the test rows."""
    truth = t.rows[t.label].to_numpy(float)[t.test]
    if t.figure == "rmse":
        return float(np.sqrt(np.mean((p - truth) ** 2)))
    yes, ranks = truth.sum(), pd.Series(p).rank().to_numpy()
    return float((ranks[truth == 1].sum() - yes * (yes + 1) / 2) / (yes * (len(p) - yes)))


def clearly_worse(t: Table, answers: np.ndarray, than: np.ndarray) -> int:
    """Counts the nodes whose mean loss is higher by over two standard errors and over 1 %."""
    truth, nodes = t.rows[t.label].to_numpy(float)[t.test], t.rows.node.to_numpy(str)[t.test]

    def losses(p: np.ndarray) -> np.ndarray:
        if t.figure == "rmse":
            return (p - truth) ** 2
        return -np.log(np.where(truth == 1, p, 1 - p).clip(1e-7))

    ours, theirs, count = losses(answers), losses(than), 0
    for node in set(nodes):
        more = (ours - theirs)[nodes == node]
        error = more.std() / len(more) ** 0.5
        count += int(more.mean() > max(2 * error, 0.01 * theirs[nodes == node].mean()))
    return count


def worse_nodes(t: Table, home: Path, results: list[dict]) -> np.ndarray:
    """Counts by seed the nodes that are clearly worse than alone (row 0), and than shared."""
    nodes = t.rows.node.to_numpy(str)
    alone, counts = xgboost(t, nodes, GENTLE), []
    for seed, result in enumerate(results):
        command = ["go", "run", "./simulate/internal/answers", f"-seed={seed}"]
        command += [f"-model={home}/{seed}/model.safetensors"]
        command += [f"-train={home}/train.csv", f"-test={home}/test.csv"]
        answers = json.loads(subprocess.check_output(command, cwd=Path(__file__).parent.parent))
        served, shared = np.array(answers["served"]), np.array(answers["shared"])
        if answers["node"] != list(nodes[t.test]):
            sys.exit("the answers are not those of the test rows")
        found, reported = figure(t, served), result["figures"]["served_" + t.figure]
        if abs(found - reported) > 1e-3 * reported:
            sys.exit(f"the served answers have {found}, but the simulation reports {reported}")
        counts.append((clearly_worse(t, served, alone), clearly_worse(t, served, shared)))
    return np.array(counts).T


def worse_text(nodes: int, counts: np.ndarray) -> str:
    alone, shared = (", ".join(map(str, by_seed)) for by_seed in counts)
    return (
        f"of {nodes} nodes, clearly worse than gentle XGBoost alone: {alone}; "
        f"than the shared model: {shared}"
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tables", nargs="*", metavar="TABLE", help=", ".join(TABLES))
    parser.add_argument("--choir", default="./choir", help="the binary")
    parser.add_argument("--xgboost", action="store_true", help="also measure XGBoost")
    parser.add_argument("--trees", action="store_true", help="default trees, not the network")
    parser.add_argument("--masked", action="store_true", help="with secure aggregation")
    parser.add_argument("--epsilon", type=float, help="a private job, with personal models")
    parser.add_argument("--codec", choices=["adaptive", "none"], default="adaptive")
    parser.add_argument("--worse", action="store_true", help="count the nodes that are worse off")
    parser.add_argument("--interval", action="store_true", help="also measure an 80 %% prediction interval")
    parser.add_argument("--seeds", type=int, default=3, help="how many; the bounds are for 3")
    args = parser.parse_args()
    if args.seeds < 1:
        parser.error("--seeds must be at least 1")
    keys = "architecture: {name: trees}\n" * args.trees + "privacy: {updates: masked}\n" * args.masked
    if args.epsilon:
        if args.trees or args.masked:
            parser.error("--epsilon goes with neither --trees nor --masked")
        keys = f"privacy: {{protect: example, epsilon: {args.epsilon}}}\npersonalise: true\n"
    # defaults of jobs, but not of experiments
    coarse = ", histograms: coarse" * (args.trees and args.codec == "adaptive")
    keys += f"compression: {{codec: {args.codec}{coarse}}}\n"
    known = list(TREES_BOUNDS) if args.trees else list(TABLES)
    if args.worse:  # the others have no column node
        known = [*WORSE_TABLES, "loans"]
    if unknown := set(args.tables) - set(known):
        parser.error(f"no table {unknown.pop()}, want one of {', '.join(known)}")
    if not os.environ.get("CHOIR_DATA"):
        print("skipped: CHOIR_DATA names no directory with data sets")
        return 0
    missed, nodes, worse = False, 0, np.zeros((2, args.seeds), int)
    for name in args.tables or (WORSE_TABLES if args.worse else known):
        t = TABLES[name](Path(os.environ["CHOIR_DATA"]))
        if args.trees:
            t.bound = TREES_BOUNDS[name]
        interval = "quantiles: [0.1, 0.9]\n" * (args.interval and t.figure == "rmse")
        with tempfile.TemporaryDirectory() as home:
            results = simulate(os.path.abspath(args.choir), t, Path(home), keys + interval, args.seeds)
            counts = worse_nodes(t, Path(home), results) if args.worse else None
        values = [r["figures"][t.figure] for r in results]
        mean = float(np.mean(values))
        kept = mean <= t.bound if t.figure == "rmse" else mean >= t.bound
        line = f"{name:10} {t.figure} {mean:.4f}"
        if not args.epsilon:  # the bounds are for jobs without noise
            missed |= not kept
            line += f" ({'keeps' if kept else 'MISSES'} {t.bound}); seeds "
            line += ", ".join(
                f"{v:.4f} in round {r['released_round']} of {r['rounds']}"
                for v, r in zip(values, results, strict=False)
            )
        line += f"; served {np.mean([r['figures']['served_' + t.figure] for r in results]):.4f}"
        line += f"; upload {np.mean([r['bytes_up'] for r in results]) / 1e6:.2f} MB"
        if "calibration_error" in results[0]["figures"]:
            errors = [r["figures"]["calibration_error"] for r in results]
            line += f"; calibration error {np.mean(errors):.4f}"
        if "mean_ratio" in results[0]["figures"]:
            ratios = [r["figures"]["mean_ratio"] for r in results]
            line += f"; mean answer over mean label {np.mean(ratios):.4f}"
        if interval:
            shares = [r["figures"]["in_window"] for r in results]
            line += f"; labels in the prediction interval {np.mean(shares):.4f}"
        if args.xgboost and "node" in t.rows:
            alone = xgboost(t, t.rows.node.to_numpy(str), {})
            pooled = xgboost(t, np.zeros(len(t.rows)), {})
            line += f"; XGBoost alone {figure(t, alone):.4f}, pooled {figure(t, pooled):.4f}"
        print(line, flush=True)
        if counts is not None:
            here = t.rows.node[t.test].nunique()
            nodes, worse = nodes + here, worse + counts
            print(f"{'':10} {worse_text(here, counts)}", flush=True)
    if args.worse:
        print(f"{'all':10} {worse_text(nodes, worse)}")
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
