"""Compares the event recommender, served by real nodes without settings, with simple baselines.

    python3 bench/events.py ./choir events.csv.gz --nodes 3 --alone

The file has the columns event_time, session_id, event_type and product_id, and may have others. Sessions are dealt
to nodes at random, and the newest fifth is the test set. For each of up to 3,000 test events per task, the session's
earlier events are posted to its node, which is then asked by session. The baselines use the pooled training rows.
"±" is the standard error of the difference from choir.
"""

import argparse
import csv
import gzip
import http.client
import json
import math
import os
import random
import statistics
import subprocess
import tempfile
import zlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

Row = dict[str, str]
Gains = dict[str, list[float]]
TIME, SESSION, KIND, ITEM = "event_time", "session_id", "event_type", "product_id"
MAX_CASES, MAX_PAST = 3000, 50


class Case(NamedTuple):
    past: list[Row]
    target: Row
    purchase: bool

    def seen(self) -> list[str]:
        return [e[ITEM] for e in self.past if e[ITEM]]


Ranker = Callable[[Case, bool], list[str]]  # takes a case, and whether to offer only new items


def cases(sessions: list[list[Row]]) -> list[Case]:
    found: dict[bool, list[Case]] = {False: [], True: []}
    for events in sessions:
        for i, e in enumerate(events):
            past = [p for p in events[max(i - MAX_PAST, 0) : i] if p[TIME] < e[TIME]]
            if past and e[ITEM] and e[ITEM] != past[-1][ITEM]:
                found[False].append(Case(past, e, False))
            if past and e[KIND] == "purchase":
                found[True].append(Case(past, e, True))
    sample = [c for some in found.values() for c in random.Random(0).sample(some, min(MAX_CASES, len(some)))]
    return sorted(sample, key=lambda c: c.target[TIME])


def gain(items: list[str], c: Case) -> float:
    return 1 / math.log2(items.index(c.target[ITEM]) + 2) if c.target[ITEM] in items[:10] else 0


def record(gains: Gains, c: Case, rank: Ranker) -> None:
    gains["purchase" if c.purchase else "next"].append(gain(rank(c, False), c))
    if not c.purchase:
        repeat = c.target[ITEM] in c.seen()
        gains["repeat" if repeat else "new"].append(gain(rank(c, not repeat), c))


def baselines(train: list[list[Row]]) -> dict[str, Ranker]:
    end = datetime.fromisoformat(max(s[-1][TIME] for s in train))
    popular: defaultdict[str, float] = defaultdict(float)
    rules: defaultdict[str, defaultdict[str, float]] = defaultdict(lambda: defaultdict(float))
    together: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for events in train:
        items = [e[ITEM] for e in events if e[ITEM]]
        for e in events:
            popular[e[ITEM]] += 0.5 ** ((end - datetime.fromisoformat(e[TIME])).total_seconds() / 14 / 86400)
        for i, a in enumerate(items):
            for distance, b in enumerate(items[i + 1 : i + 11], 1):
                rules[a][b] += 1 / distance
        for a in set(items):
            together[a].update(set(items))
    best = sorted(filter(None, popular), key=lambda item: -popular[item])[: 10 + MAX_PAST]

    def recency(c: Case) -> dict[str, float]:
        return {item: 1 / (len(c.seen()) - k) ** 2 for k, item in enumerate(c.seen())}

    def seen_first(c: Case) -> dict[str, float]:
        scores: defaultdict[str, float] = defaultdict(float)
        for a, weight in recency(c).items():
            for b, count in together[a].items():
                scores[b] += weight * count
        for k, e in enumerate(c.past):
            scores[e[ITEM]] += 1e7 * (2 ** ((k + 1) / len(c.past)) - 1) * {"cart": 6, "purchase": 3}.get(e[KIND], 1)
        return scores

    def ranker(score: Callable[[Case], dict[str, float]]) -> Ranker:
        def rank(c: Case, only_new: bool) -> list[str]:
            scores = score(c)
            hidden = {"", *(c.seen() if only_new else [] if c.purchase else [c.past[-1][ITEM]])}
            return sorted({*scores, *best} - hidden, key=lambda i: (-scores.get(i, 0), -popular[i], i))

        return rank

    return {
        "popularity": ranker(lambda _: {}),
        "recently viewed": ranker(recency),
        "sequential rules": ranker(lambda c: rules[c.seen()[-1]] if c.seen() else {}),
        "seen, then co-visitation": ranker(seen_first),
    }


class Node:
    def __init__(self, port: int, token: Path) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", port)
        self.headers = {"Authorization": "Bearer " + token.read_text().strip()}
        self.posted: set[int] = set()

    def post(self, path: str, body: object) -> Any:
        self.connection.request("POST", path, json.dumps(body), self.headers)
        reply = json.load(self.connection.getresponse())
        if "error" in reply:
            raise SystemExit(reply)
        return reply

    def predict(self, c: Case, **parameters: object) -> list[str]:
        if rows := [e for e in c.past if id(e) not in self.posted]:
            self.post("/v2/tables/events/rows", rows)
            self.posted.update(map(id, rows))
        session = {"name": SESSION, "datatype": "BYTES", "shape": [1], "data": [c.target[SESSION]]}
        parameters["target"] = "purchase" if c.purchase else "view"
        reply = self.post(f"/v2/models/{ITEM}/infer", {"inputs": [session], "parameters": parameters})
        return list(reply["outputs"][0]["data"])

    def rank(self, c: Case, only_new: bool) -> list[str]:
        return self.predict(c, only_new=only_new)


@contextmanager
def federation(args: argparse.Namespace, shops: list[list[Row]]) -> Iterator[list[Node]]:
    with tempfile.TemporaryDirectory() as home:
        folder, env = Path(home), {**os.environ, "HOME": home}

        def choir(*words: str) -> str:
            done = subprocess.run([args.choir, *words], cwd=home, env=env, capture_output=True, text=True)
            if done.returncode:
                raise SystemExit(done.stderr)
            return done.stdout

        (folder / "nodes").mkdir(0o700)
        files = {f"s{i}": rows for i, rows in enumerate(shops)} | {"events": [e for rows in shops for e in rows]}
        for name, rows in files.items():
            with (folder / f"{name}.csv").open("w") as f:
                writer = csv.DictWriter(f, rows[0])
                writer.writeheader()
                writer.writerows(sorted(rows, key=lambda e: e[TIME]))
        for i in range(len(shops)):
            (folder / f"nodes/s{i}.yaml").write_text(f"name: s{i}\ndir: s{i}\nhttp: 127.0.0.1:{args.port + 1 + i}\n")
        (folder / "schema.yaml").write_text(choir("data", "schema", "--draft", "events.csv"))
        entries = "".join(f"  - {{name: s{i}, file: s{i}.csv}}\n" for i in range(len(shops)))
        (folder / "shops.yaml").write_text("shops:\n" + entries)
        settings = "minimum_cohort: 1" if len(shops) == 1 else args.job
        if "privacy:" not in settings:
            settings += f"\nprivacy: {{updates: {'masked' if len(shops) >= 3 else 'plain'}}}"
        (folder / "job.yaml").write_text(f"name: {ITEM}\nschema: schema.yaml\n{settings}\n")
        command, log = [args.choir, "up", "-o", "json", "--address", f"127.0.0.1:{args.port}"], folder / "up.log"
        with subprocess.Popen(command, cwd=home, env=env, stdout=subprocess.PIPE, stderr=log.open("w")) as up:
            try:
                if not (up.stdout and up.stdout.readline()):
                    raise SystemExit(log.read_text())
                for i in range(len(shops)):
                    if args.catalogue:
                        said = choir("data", "catalogue", args.catalogue, "--node", f"s{i}")
                        print(said.splitlines()[-1])
                    choir("predict", ITEM, f"{SESSION}=nobody", "--node", f"s{i}", "--wait", "10m")
                yield [Node(args.port + 1 + i, folder / f"nodes/s{i}/http.token") for i in range(len(shops))]
            finally:
                up.terminate()


def record_reranking(gains: Gains, c: Case, node: Node, shelf: list[str]) -> None:
    part = "seen" if c.target[ITEM] in c.seen() else "unseen"
    for name, items in ("list", shelf), ("reranked", node.predict(c, rerank=shelf)):
        gains[f"{name}, all"].append(gain(items, c))
        gains[f"{name}, {part}"].append(gain(items, c))


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("choir", type=os.path.abspath)
    p.add_argument("file")
    p.add_argument("--nodes", type=int, default=3)
    p.add_argument("--alone", action="store_true", help="also train each node by itself")
    p.add_argument("--catalogue", type=os.path.abspath,
                   help="a file of products for every node to import")
    p.add_argument("--job", default="", help="a line to add to the job file")
    p.add_argument("--port", type=int, default=25000, help="the first of the loopback ports to use")
    p.add_argument(
        "--shelf",
        type=int,
        default=0,
        help="also re-rank the items whose names share this many first characters with the chosen one, by popularity",
    )
    return p.parse_args()


def main() -> None:
    args, sessions = arguments(), defaultdict(list)
    with gzip.open(args.file, "rt") if args.file.endswith(".gz") else open(args.file) as f:
        for row in csv.DictReader(f):
            sessions[row[SESSION]].append(row)
    cut = sorted(s[0][TIME] for s in sessions.values())[int(len(sessions) * 0.8)]
    train = [[e for e in s if e[TIME] < cut] for s in sessions.values() if s[0][TIME] < cut]
    tests = cases([s for s in sessions.values() if s[0][TIME] >= cut])
    views = Counter(e[ITEM] for s in train for e in s if e[ITEM])

    def node_of(e: Row) -> int:
        return zlib.crc32(e[SESSION].encode()) % int(args.nodes)

    shops = [[e for s in train for e in s if node_of(e) == i] for i in range(args.nodes)]
    own_tests = [[c for c in tests if node_of(c.target) == i] for i in range(args.nodes)]
    results: defaultdict[str, Gains] = defaultdict(lambda: defaultdict(list))
    reranking: Gains = defaultdict(list)
    with federation(args, shops) as nodes:
        for node, some in zip(nodes, own_tests, strict=False):
            for c in some:
                record(results["choir"], c, node.rank)
                shelf = [i for i, _ in views.most_common() if args.shelf and i.startswith(c.target[ITEM][: args.shelf])]
                if shelf and not c.purchase:
                    record_reranking(reranking, c, node, shelf)
    for shop, some in zip(shops, own_tests if args.alone else [], strict=False):
        with federation(args, [shop]) as (node,):
            for c in some:
                record(results["choir, each node alone"], c, node.rank)
    for name, rank in baselines(train).items():
        for c in (c for some in own_tests for c in some):
            record(results[name], c, rank)

    print(f"{sum(map(len, train))} events, {len(views)} items; NDCG@10 on", end=" ")
    print(*(f"{part} ({len(g)})" for part, g in results["choir"].items()), sep=", ")
    for name, gains in results.items():
        print(f"{name:26}", end="")
        for part, first in results["choir"].items():
            error = statistics.pstdev(a - b for a, b in zip(gains[part], first, strict=False)) / len(first) ** 0.5
            print(f"   {statistics.fmean(gains[part]):.3f} ± {error:.3f}", end="")
        print()
    for name, values in sorted(reranking.items()):
        print(f"{name:26}   {statistics.fmean(values):.3f} ({len(values)})")


if __name__ == "__main__":
    main()
