"""Runs choir and its peers, and measures their CPU time."""

import json
import os
import resource
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

ONE_THREAD = {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "POLARS_MAX_THREADS": "1"}


class Cost(NamedTuple):
    seconds: float  # of user and system time
    output: str = ""


def run(command: list[str], directory: str = ".", **env: str) -> Cost:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(
        command, cwd=directory, env={**os.environ, **env}, stdin=subprocess.DEVNULL, capture_output=True, text=True
    )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode:
        raise RuntimeError(f"{' '.join(command)}: {done.stderr[-1000:]}")
    return Cost(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, done.stdout)


def choir(*arguments: str, directory: str = ".") -> Cost:
    return run([os.environ["CHOIR"], *arguments], directory)


def peer(*arguments: str) -> Cost:
    """Runs a job of peer.py. The output is its note."""
    done = run([sys.executable, str(Path(__file__).with_name("peer.py")), *arguments], **ONE_THREAD)
    return Cost(*json.loads(done.output.splitlines()[-1]))


class Federation:
    """A running `choir up`, whose one process holds the coordinator and the nodes."""

    def __init__(self, directory: str, pid: int) -> None:
        self.directory = directory
        self.stat = Path(f"/proc/{pid}/stat")

    def seconds(self) -> float:
        return sum(map(int, self.stat.read_text().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")

    def settle(self) -> None:
        """Waits until background work, such as training personal models, has ended."""
        busy = True
        while busy:
            before = self.seconds()
            time.sleep(1)
            busy = self.seconds() - before > 0.04

    def choir(self, *arguments: str) -> Cost:
        """Runs a command on the first node. The cost includes the federation's."""
        self.settle()
        before = self.seconds()
        cost = choir(*arguments, "--node", "s0", directory=self.directory)
        return Cost(cost.seconds + self.seconds() - before)


@contextmanager
def federation(directory: str, schema: str, files: list[str]) -> Iterator[Federation]:
    """Trains the trees "m" on a node for each file."""
    os.mkdir(directory)
    Path(directory, "schema.yaml").write_text(schema)
    job = {"name": "m", "schema": "schema.yaml", "architecture": {"name": "trees"}, "privacy": {"updates": "plain"}}
    Path(directory, "job.yaml").write_text(json.dumps(job))
    shops = [{"name": f"s{i}", "file": file} for i, file in enumerate(files)]
    Path(directory, "shops.yaml").write_text(json.dumps({"shops": shops}))
    log = Path(f"{directory}.log")
    command = [os.environ["CHOIR"], "up", directory, "-o", "json"]
    with log.open("w") as errors, subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors) as process:
        try:
            # The command prints its result once the nodes serve the release.
            if not process.stdout or not process.stdout.readline():
                raise RuntimeError(f"choir up: {log.read_text()[-1000:]}")
            yield Federation(directory, process.pid)
        finally:
            process.terminate()
