"""Compares the basket recommender, served by real nodes without settings, with simple baselines.

    pip install numpy scipy pandas implicit
    python3 bench/baskets.py ./choir purchases.csv.gz --time minute --cutoff 482400 --every 4 --nodes 3

Customers are dealt to nodes by their number. Nodes get the rows before the cutoff, with all columns. Each
known customer's first later basket is the target, without items that nobody had bought before. The baselines
use the pooled rows. "±" is the standard error of the difference from choir.
"""

import argparse
import io
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
import scipy.sparse as sp
from implicit.als import AlternatingLeastSquares

DISCOUNTS = 1 / np.log2(np.arange(2, 12))
EASE_ITEMS = 6000  # the baseline is solved for this many of the most frequent items


def ndcg(lists: np.ndarray, targets: np.ndarray) -> np.ndarray:
    """Returns the NDCG@10 of each customer who has a target."""
    sizes = targets.sum(1)
    gains = (np.take_along_axis(targets, lists, 1) & (lists >= 0)) @ DISCOUNTS
    return (gains / np.cumsum(DISCOUNTS)[np.clip(sizes, 1, 10) - 1])[sizes > 0]


def top(scores: np.ndarray) -> np.ndarray:
    best = np.argpartition(-scores, 10, axis=1)[:, :10]
    return np.take_along_axis(best, np.argsort(-np.take_along_axis(scores, best, 1), axis=1), 1)


def baselines(bought: pd.DataFrame, users: np.ndarray) -> Iterator[tuple[str, np.ndarray]]:
    """Yields the scores of all items for the given customers."""

    def decayed(half_life: float) -> sp.csr_matrix:
        return sp.csr_matrix((0.5 ** (bought.age / half_life), (bought.user, bought.code)), dtype="f4")

    popular = np.tile(np.asarray(decayed(14).sum(0)), (len(users), 1))
    yield "popularity, 14 days", popular
    yield "popularity, all time", np.tile(np.asarray(decayed(np.inf).sum(0)), (len(users), 1))
    yield "buy-again, 90 days", decayed(90)[users].toarray() + 1e-3 * popular / popular.max()
    x = decayed(np.inf).sign()
    head = np.argsort(-np.asarray(x.sum(0))[0])[:EASE_ITEMS]
    gram = (x[:, head].T @ x[:, head]).toarray()
    for penalty in 200.0, 2000.0:
        weights = np.linalg.inv(gram + penalty * np.eye(len(head), dtype="f4"))
        weights /= -weights.diagonal()
        np.fill_diagonal(weights, 0)
        scores = np.zeros_like(popular)
        scores[:, head] = decayed(90)[users][:, head] @ weights
        yield f"EASE, penalty {penalty:.0f}", scores
    for alpha, penalty in (1, 0.01), (5, 50):
        als = AlternatingLeastSquares(factors=64, alpha=alpha, regularization=penalty, random_state=1)
        als.fit(x, show_progress=False)
        yield f"ALS, alpha {alpha}, penalty {penalty}", als.user_factors[users] @ als.item_factors.T


def serve(args: argparse.Namespace, shops: list[pd.DataFrame], asked: pd.Index) -> list[pd.DataFrame]:
    """Runs a federation. Returns its items by customer: for the whole basket, and only new ones."""
    with tempfile.TemporaryDirectory() as home:
        folder, env = Path(home), {**os.environ, "HOME": home}

        def choir(*words: str) -> str:
            done = subprocess.run([args.choir, *words], cwd=home, env=env, capture_output=True, text=True)
            if done.returncode:
                raise SystemExit(done.stderr)
            return done.stdout

        def predict(i: int, *flags: str) -> pd.DataFrame:
            asked.intersection(shops[i][args.customer]).to_frame().to_csv(folder / "ask.csv", index=False)
            out = choir("predict", "next", "ask.csv", "--node", f"s{i}", "--wait", "10m", *flags)
            items = pd.read_csv(io.StringIO(out), dtype=str).set_index(args.customer)
            return items[[f"item_{k}" for k in range(1, 11)]]

        pd.concat(shops).sort_index().to_csv(folder / "all.csv", index=False)
        for i, rows in enumerate(shops):
            rows.to_csv(folder / f"s{i}.csv", index=False)
        (folder / "schema.yaml").write_text(choir("data", "schema", "--draft", "all.csv"))
        entries = "".join(f"  - {{name: s{i}, file: s{i}.csv}}\n" for i in range(len(shops)))
        (folder / "shops.yaml").write_text("shops:\n" + entries)
        settings = "minimum_cohort: 1" if len(shops) == 1 else args.job
        if "privacy:" not in settings:
            settings += f"\nprivacy: {{updates: {'masked' if len(shops) >= 3 else 'plain'}}}"
        (folder / "job.yaml").write_text(f"name: next\nschema: schema.yaml\n{settings}\n")
        command, log = [args.choir, "up", "-o", "json"], folder / "up.log"
        with subprocess.Popen(command, cwd=home, env=env, stdout=subprocess.PIPE, stderr=log.open("w")) as up:
            try:
                if not (up.stdout and up.stdout.readline()):
                    raise SystemExit(log.read_text())
                for i in range(len(shops) if args.catalogue else 0):
                    said = choir("data", "catalogue", args.catalogue, "--node", f"s{i}")
                    print(said.splitlines()[-1])
                return [pd.concat(predict(i, *flags) for i in range(len(shops))) for flags in ([], ["--only-new"])]
            finally:
                up.terminate()


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("choir", type=os.path.abspath)
    p.add_argument("file")
    for column in "customer", "time", "item":
        p.add_argument("--" + column, default=column, help="column name")
    p.add_argument("--cutoff", required=True, help="a date, or minutes if the time column counts minutes")
    p.add_argument("--day-first", action="store_true", help="the file's dates start with the day")
    p.add_argument("--every", type=int, default=1, help="use only every n-th customer")
    p.add_argument("--nodes", type=int, default=3)
    p.add_argument("--alone", action="store_true", help="also train each node by itself")
    p.add_argument("--catalogue", type=os.path.abspath,
                   help="a file of products for every node to import")
    p.add_argument("--job", default="", help="a line to add to the job file")
    return p.parse_args()


def main() -> None:
    args = arguments()
    raw = pd.read_csv(args.file, dtype=str)
    raw = raw[raw[args.customer].astype(int) % args.every == 0]
    if args.cutoff.isdigit():
        age = (int(args.cutoff) - raw[args.time].astype(int)) / 1440
    else:
        times = pd.to_datetime(raw[args.time], dayfirst=args.day_first)
        age = (pd.Timestamp(args.cutoff) - times) / pd.Timedelta(days=1)
    old = raw[age > 0]
    customers, items = pd.Index(old[args.customer].unique(), name=args.customer), pd.Index(old[args.item].unique())
    codes = {"user": customers.get_indexer(raw[args.customer]), "code": items.get_indexer(raw[args.item])}
    rows = pd.DataFrame({**codes, "age": age}).drop_duplicates()
    bought, later = rows[rows.age > 0], rows[(rows.age <= 0) & (rows.user >= 0)]
    later = later[(later.age == later.groupby("user").age.transform("max")) & (later.code >= 0)]
    users, shape = later.user.unique(), (len(customers), len(items))
    owned, targets = (
        sp.csr_matrix((np.ones(len(r), bool), (r.user, r.code)), shape)[users].toarray() for r in (bought, later)
    )
    print(f"{len(old)} rows, {len(items)} items, {len(users)} baskets; NDCG@10 on all items and on new ones")
    first: list[np.ndarray] = []

    def report(name: str, whole: np.ndarray, new: np.ndarray) -> None:
        results = [ndcg(whole, targets), ndcg(new, targets & ~owned)]
        first.extend(results)
        cells = (f"{r.mean():.3f} ± {(r - f).std() / len(r) ** 0.5:.3f}" for r, f in zip(results, first, strict=False))
        print(f"{name:28}", *cells, sep="   ", flush=True)

    def coded(names: pd.DataFrame) -> np.ndarray:
        return items.get_indexer(names.loc[customers[users]].to_numpy().ravel()).reshape(-1, 10)

    shops = [rows for _, rows in old.groupby(old[args.customer].astype(int) % args.nodes)]
    report("choir", *map(coded, serve(args, shops, customers[users])))
    if args.alone:
        each = [serve(args, [shop], customers[users]) for shop in shops]
        report("choir, each node alone", *(coded(pd.concat(parts)) for parts in zip(*each, strict=False)))
    for name, scores in baselines(bought, users):
        report(name, top(scores), top(np.where(owned, -np.inf, scores)))


if __name__ == "__main__":
    main()
