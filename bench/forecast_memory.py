"""Prints the peak memory of a node that sums, trains on and forecasts two years of order lines.

    python3 bench/forecast_memory.py [--choir ./choir] [--lines N] [--items N] [--memory SIZE]

The script exits with 1 if the node's peak anonymous memory exceeds its setting. Resident memory also
counts mapped files, which the system can reclaim. It needs Linux.
"""

import argparse
import datetime
import random
import time
from collections.abc import Iterator

from encoder_memory import Federation, free_address, save
from event_memory import report, run

COLUMNS, DAYS = ["order_id", "customer_id", "ordered_at", "item", "category", "quantity"], 730


def lines(args: argparse.Namespace, days: range) -> Iterator[list[str]]:
    """Yields orders of three lines. Day number DAYS is yesterday."""
    rng, orders = random.Random(days.start), args.lines // DAYS // 3 + 1
    for day in days:
        date = datetime.date.today() + datetime.timedelta(day - DAYS - 1)
        for order in range(orders):
            hour, minute = divmod(480 + 720 * order // orders, 60)
            head = [f"{day}-{order}", f"c{rng.randrange(50_000)}", f"{date} {hour:02}:{minute:02}"]
            for item in (int(args.items * rng.random() ** 2) for _ in range(3)):
                yield [*head, f"SKU{item:05}", f"group {item % 20}", str(rng.randint(1, 4))]


def forecast(f: Federation, step: str) -> int:
    start = time.monotonic()
    rows = f.run("predict", "demand", "--next", "14", "--config", "n1.yaml").count("\n") - 1
    return report(f, f"{step}: {rows} forecasts in {time.monotonic() - start:.1f} s")


def measure(f: Federation, args: argparse.Namespace) -> Iterator[int]:
    n1 = ("--config", "n1.yaml")
    save(f.work / "lines.csv", [COLUMNS, *lines(args, range(DAYS))])
    task = ("--label", "quantity", "--history", "item", "--horizon", "14d")
    start = time.monotonic()
    f.run("try", "lines.csv", *task, "--out", "try")
    print(f"choir try: {time.monotonic() - start:.0f} s", flush=True)
    trees = {"architecture": {"name": "trees"}, "minimum_cohort": 1}
    job = {"name": "demand", "schema": "try/schema.yaml", "every": "24h", "privacy": {"updates": "plain"}}
    f.write("job.yaml", {**job, **trees})
    f.write("c1.yaml", {"name": "c1", "cluster": "chain", "address": free_address(), "dir": "c1"})
    f.write("n1.yaml", {"name": "n1", "dir": "n1", "http": free_address(), "memory": args.memory})
    f.start("coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key")
    f.run("cluster", "status", "-o", "json", until='"protocol":[6-9]')
    f.run("token", "create", "--out", "n.token")
    f.start("node", "--join-file", "n.token", *n1)
    f.run("node", "status", *n1, until="chain is running")
    f.run("data", "import", "lines.csv", "--schema", "try/schema.yaml", *n1)
    yield report(f, "import")
    start = time.monotonic()
    f.run("job", "submit", "job.yaml")
    f.run("predict", "demand", "item=SKU00001", "--wait", "20m", *n1)
    yield report(f, f"train in {time.monotonic() - start:.0f} s")
    yield forecast(f, "serve")
    save(f.work / "lines.csv", [COLUMNS, *lines(args, range(DAYS, DAYS + 1))])
    f.run("data", "import", "lines.csv", *n1)
    f.run("job", "continue", "demand")
    yield forecast(f, "import a day, and serve while training")
    f.run("job", "list", until="resting")
    f.run("node", "status", *n1)
    yield forecast(f, "score the log, and serve again")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--choir", default="choir")
    parser.add_argument("--lines", type=int, default=1_000_000)
    parser.add_argument("--items", type=int, default=5000)
    parser.add_argument("--memory", default="256MiB")
    run(measure, parser.parse_args())


if __name__ == "__main__":
    main()
