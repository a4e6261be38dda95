"""Measures the memory, bytes and CPU time of a trial's processes."""

import contextlib
import os
import re
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

from processes import pids, read, roles
from system import LIMIT, PORT
from trainings import Trainings

TICKS = os.sysconf("SC_CLK_TCK")


class Totals(NamedTuple):
    time: float
    wire: int  # bytes of TCP payload between clients and the server, in both directions
    cpu: float  # seconds of the system under test
    other: float  # seconds of all work outside of the trial, including the hypervisor's

    def other_cores(self, before: Totals) -> float:
        return max(0, self.other - before.other) / (self.time - before.time)


class Meter:
    def __init__(self) -> None:
        self.peak = {"server": 0.0, "n1": 0.0}  # MB of RSS, summed over the role's processes
        self.sockets: dict[str, int] = {}
        self.roles: dict[int, str] = {}
        self.samples = 0
        # Peaks count from now on. Founding a federation derives a key, which takes much memory.
        for pid in roles():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets VmHWM

    def await_model(self, trainings: Trainings, number: int) -> None:
        """Samples until a client has that model."""
        for model in range(trainings.newest() + 1, number + 1):
            deadline = time.monotonic() + LIMIT
            while trainings.newest() < model:
                if time.monotonic() > deadline:
                    raise RuntimeError(f"no client got model {model} within {LIMIT} s")
                self.sample()
                time.sleep(0.05)

    def sample(self) -> None:
        """Call it every 50 ms or so. It does the costly parts less often."""
        if self.samples % 5 == 0:
            self.roles = roles()
        if self.samples % 40 == 0:
            self.wire()
        self.samples += 1
        for role in self.peak:
            files = [read(f"/proc/{pid}/status") for pid, its in self.roles.items() if its == role]
            now = sum(megabytes(status, "VmRSS") for status in files)
            # The kernel's high-water mark catches a peak between two samples.
            marks = [megabytes(status, "VmHWM") for status in files]
            self.peak[role] = max(self.peak[role], now, *marks)

    def wire(self) -> int:
        """Counts the clients' sockets, so traffic among the server's own processes is left out."""
        for line in subprocess.check_output(
            ["ss", "-tinpHO", f"dport = {PORT}"], text=True
        ).splitlines():
            pid = re.search(r"pid=(\d+)", line)
            if pid and self.roles.get(int(pid[1]), "").startswith("n"):
                counts = re.findall(r"bytes_(?:acked|received):(\d+)", line)
                self.sockets[line.split()[3]] = sum(map(int, counts))
        return sum(self.sockets.values())

    def totals(self) -> Totals:
        wire = self.wire()
        user, nice, system, _, _, irq, softirq, steal = map(int, read("/proc/stat").split()[1:9])
        busy = (user + nice + system + irq + softirq + steal) / TICKS
        inside = sum(map(cpu_seconds, pids()))
        return Totals(time.monotonic(), wire, inside - cpu_seconds(os.getpid()), busy - inside)


def megabytes(status: str, key: str) -> float:
    found = re.search(key + r":\s+(\d+) kB", status)
    return int(found[1]) * 1024 / 1e6 if found else 0


def cpu_seconds(pid: int) -> float:
    """Includes the children that the process has waited for."""
    return sum(map(int, read(f"/proc/{pid}/stat").rpartition(")")[2].split()[11:15])) / TICKS
