"""Runs two nodes with a real text encoder under a memory limit, and prints their resident sizes.

    python3 bench/encoder_memory.py BANKING77_DIR [--choir ./choir] [--rows N] [ENCODER=MEMORY ...]

A coordinator and two nodes run on loopback. Each node imports N questions, takes part in a job
without settings, and answers 200 test questions. Mapped is the resident part of the encoder's file;
the key memory bounds the anonymous part. It exits with 1 if that is exceeded. It needs Linux.
"""

import argparse
import csv
import json
import os
import random
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable
from pathlib import Path

CASES = [
    "sentence-transformers/all-MiniLM-L6-v2=64MiB",
    "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2=96MiB",
]
NODES, ASKED, MIB = ("n1", "n2"), 200, 1024


def free_address() -> str:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{s.getsockname()[1]}"


def resident(pid: int) -> dict[str, int]:
    """Returns a process's resident KiB: all, those of mapped encoders, and the anonymous ones."""
    total, mapped, encoder = 0, 0, False
    for line in Path(f"/proc/{pid}/smaps").read_text().splitlines():
        if re.match(r"[0-9a-f]+-[0-9a-f]+ ", line):
            encoder = "/encoders/" in line
        elif line.startswith("Rss:"):
            total += int(line.split()[1])
            mapped += int(line.split()[1]) * encoder
    # smaps can list a region twice while the process maps a file again.
    status = Path(f"/proc/{pid}/status").read_text()
    anonymous = sum(map(int, re.findall(r"RssAnon:\s*(\d+)", status)))
    return {"total": total, "mapped": mapped, "anonymous": anonymous}


class Federation:
    """The processes of one case, and the peaks of the nodes' memory."""

    def __init__(self, choir: str, work: Path) -> None:
        self.choir, self.work = choir, work
        hub = os.environ.get("HF_HOME", str(Path.home() / ".cache/huggingface"))
        self.env = {k: v for k, v in os.environ.items() if not k.startswith(("CHOIR_", "XDG_"))}
        self.env |= {"HOME": str(work), "HF_HOME": hub, "CHOIR_PASSPHRASE_FILE": "pass"}
        self.processes: list[subprocess.Popen[bytes]] = []
        self.peaks = {"total": 0, "mapped": 0, "anonymous": 0}
        self.done = threading.Event()
        (work / "pass").touch(0o600)
        (work / "pass").write_text("many voices, one song\n")

    def write(self, name: str, value: object) -> None:
        (self.work / name).write_text(json.dumps(value))

    def start(self, *args: str) -> None:
        with open(self.work / "log", "ab") as log:
            self.processes.append(subprocess.Popen([self.choir, *args], cwd=self.work, env=self.env, stderr=log))

    def run(self, *args: str, until: str = "") -> str:
        """Runs a command. With until, it repeats it until it prints that."""
        end = time.monotonic() + 120
        while True:
            p = subprocess.run([self.choir, *args], cwd=self.work, env=self.env, capture_output=True, text=True)
            if p.returncode == 0 and re.search(until, p.stdout):
                return p.stdout
            if not until or time.monotonic() > end:
                sys.exit(f"choir {' '.join(args)}:\n{p.stdout}{p.stderr}{(self.work / 'log').read_text()}")
            time.sleep(0.5)

    def watch(self) -> None:
        while not self.done.wait(0.1):
            for node in self.processes[1:]:
                for key, size in resident(node.pid).items():
                    self.peaks[key] = max(self.peaks[key], size)

    def stop(self) -> None:
        for p in reversed(self.processes):
            p.terminate()
            p.wait()


def read(path: Path) -> list[list[str]]:
    with open(path, newline="") as f:
        rows = list(csv.reader(f))[1:]
    random.Random(0).shuffle(rows)
    return rows


def save(path: Path, rows: Iterable[list[str]]) -> None:
    with open(path, "w", newline="") as f:
        csv.writer(f).writerows(rows)


def train_and_ask(f: Federation, banking: Path, encoder: str, memory: str, rows: int) -> float:
    """Returns the share of the test questions that a node answers correctly."""
    train, test = read(banking / "train.csv"), read(banking / "test.csv")[:ASKED]
    columns = [
        {"name": "text", "kind": "text", "encoder": encoder},
        {"name": "intent", "kind": "category", "categories": sorted({r[1] for r in train}), "required": True},
    ]
    f.write("schema.yaml", {"name": "questions", "unit": "question", "label": "intent", "columns": columns})
    f.write("job.yaml", {"name": "intent", "schema": "schema.yaml", "privacy": {"updates": "plain"}})
    f.write("c1.yaml", {"name": "c1", "cluster": "bank", "address": free_address(), "dir": "c1"})
    f.start("coordinator", "--bootstrap", "--config", "c1.yaml", "--root-key", "root.key")
    f.run("cluster", "status", "-o", "json", until='"protocol":[4-9]')
    f.run("token", "create", "--count", str(len(NODES)), "--out", "n.token")
    for i, node in enumerate(NODES):
        config = ("--config", f"{node}.yaml")
        f.write(config[1], {"name": node, "dir": node, "http": free_address(), "memory": memory})
        save(f.work / f"{node}.csv", [["text", "intent"], *train[i * rows : (i + 1) * rows]])
        f.start("node", "--join-file", f"n-{i + 1}.token", *config)
        f.run("node", "status", *config, until="bank is running")
        f.run("data", "schema", "schema.yaml", *config)
        f.run("data", "import", f"{node}.csv", *config)
    f.run("job", "submit", "job.yaml")
    f.run("job", "watch", "intent")
    f.run("predict", "intent", "text=Where is my card?", "--config", "n1.yaml", until="card")
    save(f.work / "asked.csv", [["text"], *([r[0]] for r in test)])
    answers = f.run("predict", "intent", "asked.csv", "--config", "n1.yaml")
    said = list(csv.reader(answers.splitlines(keepends=True)))[1:]
    return sum(row[1] in answer[1:2] for row, answer in zip(test, said, strict=True)) / len(test)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("banking", type=Path)
    parser.add_argument("cases", nargs="*", default=CASES)
    parser.add_argument("--choir", default="choir")
    parser.add_argument("--rows", type=int, default=1000, help="of each node")
    args = parser.parse_intermixed_args()
    choir = str(Path(args.choir).resolve()) if os.sep in args.choir else args.choir
    within = True
    for case in args.cases:
        encoder, memory = case.rsplit("=", 1)
        with tempfile.TemporaryDirectory() as work:
            f = Federation(choir, Path(work))
            watcher = threading.Thread(target=f.watch)
            watcher.start()
            try:
                right = train_and_ask(f, args.banking, encoder, memory, args.rows)
            finally:
                f.done.set()
                watcher.join()
                f.stop()
        total, mapped, anonymous = (f.peaks[key] / MIB for key in ("total", "mapped", "anonymous"))
        print(f"{encoder}, memory {memory}: peak RSS {total:.0f} MiB, mapped {mapped:.0f} MiB, ", end="")
        print(f"anonymous {anonymous:.0f} MiB; accuracy {right:.3f}", flush=True)
        within = within and anonymous <= int(memory.removesuffix("MiB"))
    sys.exit(0 if within else 1)


if __name__ == "__main__":
    main()
