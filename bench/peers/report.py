"""Prints the setting, the tables and the goals."""

import os
import platform
import re
import statistics
import subprocess
from importlib.metadata import version
from typing import Any

from cases import Case
from processes import read

# the key in a trial's result, its heading, and its decimals
COLUMNS = (
    ("job", "job s", 2),
    ("accuracy", "accuracy", 4),
    ("round", "round s", 3),
    ("cpu", "CPU s", 3),
    ("wire", "wire MB", 2),
    ("server", "server MB", 0),
    ("client", "client MB", 0),
    ("start", "start s", 1),
    ("rounds", "rounds", 0),
    ("other", "other cores", 2),
)
ACCURACY_MARGIN = 0.005  # by which our accuracy may be below the best peer's
BUSY = 0.2  # cores of other work from which timings are doubtful


def print_setting(choir: str, turns: int) -> None:
    ours = subprocess.check_output([choir, "version"], text=True).splitlines()[0]
    theirs = ", ".join(f"{name} {version(name)}" for name in ("flwr", "nvflare", "numpy", "grpcio"))
    print(f"{ours}; {theirs}, Python {platform.python_version()}")
    model = re.search(r"model name\s*: (.*)", read("/proc/cpuinfo"))
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 1e9
    print(
        f"{model[1] if model else platform.machine()}, {len(os.sched_getaffinity(0))} cores, "
        f"{memory:.0f} GB, Linux {platform.release()}; load {os.getloadavg()[0]:.1f}; "
        f"turns: {turns}",
        flush=True,
    )


def medians(results: list[dict[str, float]]) -> dict[str, float]:
    return {key: statistics.median(result[key] for result in results) for key in results[0]}


def print_rounds(case: Case, systems: dict[str, dict[str, float]]) -> None:
    link = f", {case.megabits} Mbit/s" if case.megabits else ""
    print(f"\n{case.name}: {case.clients} clients, {case.parameters:,} parameters{link}")
    columns = [c for c in COLUMNS if any(c[0] in result for result in systems.values())]
    print(f"  {'':12}" + "".join(f"{heading:>12}" for _, heading, _ in columns))
    for system, result in systems.items():
        cells = "".join(f"{result[key]:12.{decimals}f}" for key, _, decimals in columns)
        print(f"  {system:12}{cells}{'  busy' if result['other'] > BUSY else ''}", flush=True)


def print_goals(case: Case, systems: dict[str, dict[str, float]]) -> bool:
    """Prints choir's figures over the best peer's, and reports whether they meet the goals."""
    peers = [system for system in systems if system != "choir"]
    if "choir" not in systems or not peers:
        return True
    met = True
    for key, name, goal in (
        ("job", "job", case.time_goal),
        ("round", "round", case.time_goal),
        ("server", "server's peak memory", case.memory_goal),
    ):
        if key not in systems["choir"]:
            continue
        best, peer = min((systems[peer][key], peer) for peer in peers)
        ratio = systems["choir"][key] / best
        line = f"  {name}, choir over {peer}: {ratio:.3f}"
        if goal is not None:
            line += f"  goal <={goal}{'  missed' if ratio > goal else ''}"
            met &= ratio <= goal
        print(line, flush=True)
    if case.learns:
        best, peer = max((systems[peer]["accuracy"], peer) for peer in peers)
        gain = systems["choir"]["accuracy"] - best
        missed = "  missed" if gain < -ACCURACY_MARGIN else ""
        print(f"  accuracy, choir minus {peer}: {gain:+.4f}  goal >=-{ACCURACY_MARGIN}{missed}", flush=True)
        met &= not missed
    return met


def print_fault(case: Case) -> None:
    what = "the server, which starts again" if case.victim == "server" else "one client, for good"
    print(f"\n{case.name}: kill -9 of {what}; {case.clients} clients", flush=True)


def print_outcome(system: str, outcome: dict[str, Any], patience: float) -> None:
    if outcome["delay"] is None:
        went = f"no next round within {patience:.0f} s"
    else:
        went = f"next round after {outcome['delay']:.1f} s"
    print(
        f"  {system:12}  {went}; trainings repeated: {outcome['repeated']}; "
        f"the job is {outcome['state']}",
        flush=True,
    )
