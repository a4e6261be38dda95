"""Prints the peak memory and the median request of a node that recommends from a large catalogue.

    python3 bench/catalogue.py [--choir ./choir] [--items N] [--sold N] [--events N] [--memory SIZE]

A coordinator and two nodes run on loopback. The first node imports the catalogue and the events,
trains and serves. The script does this for 5,000 items, and then for the given size: by default a
million items, 200,000 of them with events, and two million events. It exits with 1 if the node's
peak anonymous memory exceeds its setting, or a median grows more than threefold. It needs Linux.
"""

import argparse
import http.client
import itertools
import json
import random
import statistics
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from encoder_memory import Federation, save
from event_memory import COLUMNS, report, run, start

SMALL, REQUESTS, MAX_RATIO = 5000, 300, 3
CATEGORIES, LISTED = 100, 50_000  # the job lists the most popular items
FILTERS: dict[str, dict[str, object]] = {
    "no filter": {},
    "only a category": {"only": "category=c7"},
    "not a brand": {"not": "brand=b0"},
    "both, with titles": {"only": "category=c7", "not": "brand=b0", "titles": True},
}
Medians = dict[str, float]


def sku(item: int) -> str:
    return f"SKU{item:07}"


def products(items: int) -> Iterator[list[str]]:
    """Yields titles of five words, with one brand for every 50 items. One item in 20 is sold out."""
    rng = random.Random(0)
    yield ["sku", "title", "category", "brand", "stock"]
    for item in range(items):
        title = " ".join(f"word{int(20_000 * rng.random() ** 3)}" for _ in range(5))
        brand = int(items / 50 * rng.random() ** 2)
        yield [sku(item), title, f"c{rng.randrange(CATEGORIES)}", f"b{brand}", str(rng.randrange(20))]


def events(sold: int) -> Iterator[list[str]]:
    """Yields sessions of 1 to 15 events. Every fourth session views the next items that have none yet."""
    rng, unseen = random.Random(0), iter(range(sold))
    for session in itertools.count():
        at, item = 1_760_000_000 + 20 * session, int(sold * rng.random() ** 3)
        visitor = [f"s{session}", f"c{rng.randrange(20_000)}" if session % 5 == 0 else ""]
        for step in range(rng.randint(1, 15)):
            if session % 4 == 0:
                item = next(unseen, item)
            yield [str(at + step), *visitor, rng.choices(["view", "cart", "buy"], [90, 7, 3])[0], sku(item), ""]
            item = abs(item + rng.randint(-20, 20)) % sold


class Client:
    def __init__(self, address: str, token: Path) -> None:
        self.connection = http.client.HTTPConnection(address)
        self.headers = {"Authorization": "Bearer " + token.read_text().strip()}

    def post(self, path: str, body: object) -> tuple[Any, float]:
        """Returns the reply, and the milliseconds that it took."""
        text = json.dumps(body).encode()
        began = time.perf_counter()
        self.connection.request("POST", f"/v2/{path}", text, self.headers)
        reply = json.load(self.connection.getresponse())
        if "error" in reply:
            sys.exit(reply["error"])
        return reply, 1000 * (time.perf_counter() - began)


def serve(client: Client, rows: Iterator[list[str]]) -> Medians:
    """Posts events, and after each requests a list with every filter. Every tenth also changes a product."""
    times: dict[str, list[float]] = {name: [] for name in FILTERS}
    changes = []
    rng = random.Random(0)
    for i, row in enumerate(itertools.islice(rows, REQUESTS)):
        client.post("tables/events/rows", dict(zip(COLUMNS, row, strict=True)))
        if i % 10 == 0:
            changes.append(client.post("tables/events/catalogue", {"sku": row[4], "title": f"new {i}"})[1])
        session = {"name": "session", "datatype": "BYTES", "shape": [1], "data": [row[1]]}
        for name, parameters in rng.sample(list(FILTERS.items()), len(FILTERS)):  # the first is slower
            reply, took = client.post("models/shop/infer", {"inputs": [session], "parameters": parameters})
            if "" in reply["outputs"][0]["data"]:
                sys.exit(f"{name}: the list is not full")
            times[name].append(took)
    print(f"posted change of a product: median {statistics.median(changes):.2f} ms")
    return {name: statistics.median(some) for name, some in times.items()}


def timed(f: Federation, step: str, *command: str) -> int:
    began = time.monotonic()
    f.run(*command)
    return report(f, f"{step} in {time.monotonic() - began:.1f} s")


def measure(f: Federation, args: argparse.Namespace) -> Iterator[int]:
    """Yields the node's peaks, and leaves the median requests in args.medians."""
    print(f"{args.items} items, {args.sold} with events, {args.events} events", flush=True)
    rows = events(args.sold)
    n1 = ("--config", "n1.yaml")
    address = start(f, args, [sku(item) for item in range(min(args.sold, LISTED))], rows)
    save(f.work / "products.csv", products(args.items))
    yield timed(f, "import the catalogue", "data", "catalogue", "products.csv", *n1)
    yield timed(f, "import the events", "data", "import", "log1.csv", *n1)
    f.run("job", "submit", "job.yaml")
    yield timed(f, "train and evaluate", "job", "watch", "shop")
    yield timed(f, "load the release", "predict", "shop", "session=s1", "--wait", "10m", *n1)
    args.medians.update(serve(Client(address, f.work / "n1/http.token"), rows))
    yield report(f, "serve")
    yield timed(f, "import the catalogue again", "data", "catalogue", "products.csv", "--replace", *n1)
    f.run("job", "continue", "shop", "--rounds", "2")
    yield timed(f, "train again while serving", "job", "watch", "shop")
    f.run("predict", "shop", "session=s1", *n1, until="release 2")
    yield report(f, "replace the release")


def run_size(args: argparse.Namespace, **size: int) -> tuple[Medians, bool]:
    """Returns the median requests, and whether the node kept its memory setting."""
    medians: Medians = {}
    try:
        run(measure, argparse.Namespace(**{**vars(args), **size}, medians=medians))
    except SystemExit as end:
        if end.code not in (0, 1):
            raise
        return medians, end.code == 0
    return medians, True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--choir", default="choir")
    parser.add_argument("--items", type=int, default=1_000_000)
    parser.add_argument("--sold", type=int, default=200_000, help="the number of items with events")
    parser.add_argument("--events", type=int, default=2_000_000)
    parser.add_argument("--memory", default="512MiB")
    parser.add_argument("--port", type=int, help="the first of three loopback ports; default: free ones")
    args = parser.parse_args()
    small, small_fits = run_size(args, items=SMALL, sold=SMALL, events=10 * SMALL)
    large, large_fits = run_size(args)
    print(f"{'median request, ms':20}{SMALL:>10}{args.items:>10}{'ratio':>10}")
    for name in FILTERS:
        print(f"{name:20}{small[name]:10.2f}{large[name]:10.2f}{large[name] / small[name]:10.1f}")
    fast = all(large[name] <= MAX_RATIO * small[name] for name in FILTERS)
    sys.exit(0 if small_fits and large_fits and fast else 1)


if __name__ == "__main__":
    main()
