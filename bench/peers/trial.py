"""trial.py CASE SYSTEM PATIENCE runs one case on one system, and prints the result as JSON.

compare.py starts it in an empty directory, as the first process of new namespaces.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import faults
import job
import speed
from builtin_system import BuiltIn
from cases import cases_of
from choir_system import Choir
from flower_system import Flower, FlowerApart, OldFlower
from nvflare_system import NVFlare
from processes import read
from system import System

SYSTEMS: dict[str, type[System]] = {
    "choir": Choir,
    "flower": Flower,
    "flower-apart": FlowerApart,
    "flower-old": OldFlower,
    "nvflare": NVFlare,
}


def main() -> None:
    if os.getpid() != 1:
        sys.exit("trial.py needs namespaces of its own; start bench/peers/run")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    (case,) = cases_of(sys.argv[1])
    kind = SYSTEMS[sys.argv[2]]
    system = BuiltIn(case) if kind is Choir and case.built_in else kind(case)
    try:
        if case.victim:
            print(json.dumps(faults.observe(system, case.victim, float(sys.argv[3]))))
        elif case.learns:
            print(json.dumps(job.measure(system)))
        else:
            print(json.dumps(speed.measure(system)))
    except (RuntimeError, subprocess.TimeoutExpired) as error:
        for log in filter(Path.exists, map(Path, ("server.log", "n1.log"))):
            print(f"{log}: …{read(str(log))[-2000:]}", file=sys.stderr)
        sys.exit(f"{case.name}: {sys.argv[2]}: {error}")


if __name__ == "__main__":
    main()
