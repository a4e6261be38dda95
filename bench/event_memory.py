"""Prints the peak memory of a node that holds, trains on, evaluates and serves a large event log.

    python3 bench/event_memory.py [--choir ./choir] [--events N] [--items N] [--memory SIZE]

A coordinator and two nodes run on loopback, and the first node has the large log. It imports the
log, trains, serves beside posted events and an import, and trains again while it serves. The script
exits with 1 if the node's peak anonymous memory exceeds its setting. Resident memory also counts
mapped files, which the system can reclaim. It needs Linux.
"""

import argparse
import http.client
import itertools
import json
import os
import random
import re
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from encoder_memory import MIB, Federation, free_address, save

COLUMNS = ["at", "session", "customer", "kind", "item", "term"]


def events(items: list[str]) -> Iterator[list[str]]:
    """Yields sessions of 1 to 15 events. A quarter have a customer, and a third start with a search."""
    rng = random.Random(0)
    for session in itertools.count():
        at, item = 1_760_000_000 + 60 * session, int(len(items) * rng.random() ** 2)
        visitor = [f"s{session}", f"c{rng.randrange(20_000)}" if session % 4 == 0 else ""]
        if session % 3 == 0:
            yield [str(at), *visitor, "", "", f"word{item // 50} word{item % 7}"]
        for step in range(rng.randint(1, 15)):
            kind = rng.choices(["view", "cart", "buy"], [90, 7, 3])[0]
            yield [str(at + 1 + step), *visitor, kind, items[item], ""]
            item = (item + rng.randint(-20, 20)) % len(items)


def schema(items: list[str]) -> dict[str, object]:
    columns = [
        {"name": "at", "kind": "time", "required": True},
        {"name": "session", "session": True},
        {"name": "customer", "owner": True},
        {"name": "kind", "event": True, "categories": ["view", "cart", "buy"], "purchase": ["buy"]},
        {"name": "item", "kind": "id", "categories": items},
        {"name": "term", "search": True},
        {"name": "history", "kind": "sequence", "length": 20, "max": len(items), "of": "item", "by": "session"},
    ]
    options: dict[str, object] = {"baskets": True, "grow": True}
    return {"name": "events", "unit": "event", "label": "item", "columns": columns, **options}


def report(f: Federation, step: str) -> int:
    """Prints the first node's peaks since the last call, and returns its anonymous KiB."""
    process = Path(f"/proc/{f.processes[1].pid}")
    peak, now = map(int, re.findall(r"Vm(?:HWM|RSS):\s*(\d+)", (process / "status").read_text()))
    anonymous, f.peaks["anonymous"] = f.peaks["anonymous"], 0
    print(f"{step}: peak {peak // MIB} MiB, anonymous {anonymous // MIB} MiB; now {now // MIB} MiB", flush=True)
    (process / "clear_refs").write_text("5")
    return int(anonymous)


def serve(address: str, token: str, rows: Iterator[list[str]]) -> None:
    """Posts 500 events, and requests recommendations after each."""
    node = http.client.HTTPConnection(address)
    for row in itertools.islice(rows, 500):
        ask = {"inputs": [{"name": "session", "datatype": "BYTES", "shape": [1], "data": [row[1]]}]}
        for path, body in ("tables/events/rows", dict(zip(COLUMNS, row, strict=True))), ("models/shop/infer", ask):
            node.request("POST", f"/v2/{path}", json.dumps(body).encode(), {"Authorization": f"Bearer {token}"})
            if "error" in (reply := json.load(node.getresponse())):
                sys.exit(reply["error"])


def start(f: Federation, args: argparse.Namespace, listed: list[str], rows: Iterator[list[str]]) -> str:
    """Starts a coordinator and two nodes, and returns the first node's HTTP address.

    It writes job.yaml, and the first node's events to log1.csv. The second node imports a fiftieth as many.
    """
    addresses = [f"127.0.0.1:{args.port + i}" if args.port else free_address() for i in range(3)]
    f.write("schema.yaml", schema(listed))
    f.write("job.yaml", {"name": "shop", "schema": "schema.yaml", "minimum_cohort": 2, "privacy": {"updates": "plain"}})
    f.write("c1.yaml", {"name": "c1", "cluster": "chain", "address": addresses[0], "dir": "c1"})
    f.start("coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key")
    f.run("cluster", "status", "-o", "json", until='"protocol":[7-9]')
    f.run("token", "create", "--count", "2", "--out", "n.token")
    for i, count in (1, args.events), (2, args.events // 50):
        config = ("--config", f"n{i}.yaml")
        f.write(config[1], {"name": f"n{i}", "dir": f"n{i}", "http": addresses[i], "memory": args.memory})
        save(f.work / f"log{i}.csv", itertools.chain([COLUMNS], itertools.islice(rows, count)))
        f.start("node", "--join-file", f"n-{i}.token", *config)
        f.run("node", "status", *config, until="chain is running")
        f.run("data", "schema", "schema.yaml", *config)
    f.run("data", "import", "log2.csv", "--config", "n2.yaml")
    return addresses[1]


def measure(f: Federation, args: argparse.Namespace) -> Iterator[int]:
    items = [f"SKU{i:05}" for i in range(args.items)]
    rows = events(items)
    n1 = ("--config", "n1.yaml")
    address = start(f, args, items, rows)
    f.run("data", "import", "log1.csv", *n1)
    yield report(f, "import")
    f.run("job", "submit", "job.yaml")
    f.run("job", "watch", "shop")
    yield report(f, "train and evaluate")
    f.run("predict", "shop", "session=s1", "--wait", "10m", *n1)
    yield report(f, "load the release")
    token = (f.work / "n1/http.token").read_text().strip()
    serve(address, token, rows)
    save(f.work / "log.csv", [COLUMNS, *itertools.islice(rows, args.events // 100)])
    f.run("data", "import", "log.csv", *n1)
    yield report(f, "serve, and import 1 %")
    f.run("job", "continue", "shop", "--rounds", "2")
    f.run("job", "watch", "shop")
    f.run("predict", "shop", "session=s1", *n1, until="release 2")
    serve(address, token, rows)
    yield report(f, "train again, and replace the release")


def run(steps: Callable[[Federation, argparse.Namespace], Iterator[int]], args: argparse.Namespace) -> None:
    """Runs the steps, and exits with 1 if a peak that they yield exceeds the memory setting."""
    with tempfile.TemporaryDirectory() as work:
        f = Federation(str(Path(args.choir).resolve()) if os.sep in args.choir else args.choir, Path(work))
        watcher = threading.Thread(target=f.watch)
        watcher.start()
        try:
            peak = max(steps(f, args))
        finally:
            f.done.set()
            watcher.join()
            f.stop()
    sys.exit(0 if peak <= int(args.memory.removesuffix("MiB")) * MIB else 1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--choir", default="choir")
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--items", type=int, default=50_000)
    parser.add_argument("--memory", default="256MiB")
    parser.add_argument("--port", type=int, help="the first of three loopback ports; default: free ones")
    run(measure, parser.parse_args())


if __name__ == "__main__":
    main()
