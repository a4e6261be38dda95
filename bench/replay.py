"""Compares the CPU time of choir binaries that replay taxi trips with trees on two nodes.

    python3 bench/replay.py DATA/green-taxi/trips.csv.gz OLD_CHOIR NEW_CHOIR

It uses every third trip. The first binary drafts the schema and the job, and the others reuse them.
"""
import argparse
import csv
import gzip
import json
import os
import subprocess
import tempfile
from datetime import datetime, timedelta
from pathlib import Path


def write_trips(source: Path, target: Path, days: int) -> None:
    """Writes every third trip of the first days, with its start as a date."""
    with gzip.open(source, "rt") as trips, target.open("w", newline="") as out:
        rows = csv.writer(out)
        rows.writerow(["zone", "dropoff", "started_at", "miles", "seconds"])
        for zone, dropoff, minute, miles, seconds in list(csv.reader(trips))[1::3]:
            start = datetime(2024, 3, 1) + timedelta(minutes=int(minute))
            if start.day <= days:
                rows.writerow([zone, dropoff, f"{start:%Y-%m-%d %H:%M:%S}", miles, seconds])


def cpu_seconds() -> float:
    """Returns the CPU time of all finished child processes."""
    times = os.times()
    return times.children_user + times.children_system


def main() -> None:
    """Prints one line for each binary."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("trips", type=Path)
    parser.add_argument("binaries", nargs="+")
    parser.add_argument("--days", type=int, default=31, help="number of days to replay")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        write_trips(args.trips, Path(scratch, "trips.csv"), args.days)
        first = 0.0
        for i, binary in enumerate(args.binaries):
            job = ["--job", f"{scratch}/0/job.yaml"] if i else ["--label", "seconds", "--model", "trees"]
            before = cpu_seconds()
            result = json.loads(subprocess.check_output([
                binary, "simulate", "replay", f"{scratch}/trips.csv", *job, "--nodes", "2",
                "--out", f"{scratch}/{i}", "-o", "json"]))
            cpu = cpu_seconds() - before
            first = first or cpu
            print(f"{binary}: {cpu:.1f} CPU-seconds, ratio {cpu / first:.2f}, {result['rounds']} rounds, "
                  f"{1000 * cpu / result['rounds']:.1f} ms per round, RMSE {result['served']['rmse']:.3f}", flush=True)


if __name__ == "__main__":
    main()
