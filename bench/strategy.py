"""Compares the time per round of built-in FedAvg, FedAvg written in Python, and pfl-research with PyTorch.

    pip install pfl torch
    python3 bench/strategy.py --choir ./choir --data DIRECTORY_OF_FASHION_MNIST

All train the 2NN on 100 IID clients, 10 per round, for one epoch in batches of 10. Times exclude start-up and
evaluation: pfl's clock starts after the warm-up rounds, and choir's time is that of a whole run minus that of a run
with only those rounds. pfl runs in several configurations, and the fastest counts.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
WARM_UP = 3  # rounds
FEDAVG = """
import choir

def aggregate(model, updates, server):
    total = sum(u.weight for u in updates)
    return {name: sum(u.weight / total * u.model[name] for u in updates) for name in model}

choir.serve_strategy(aggregate)
"""


def run(command: list[object], **env: str) -> Any:
    """Returns the JSON value on the last line of a command's output."""
    done = subprocess.run([str(word) for word in command], env={**os.environ, **env}, capture_output=True, text=True)
    if done.returncode:
        sys.exit(done.stderr)
    return json.loads(done.stdout.splitlines()[-1])


def time_choir(args: argparse.Namespace, strategy: dict[str, object]) -> tuple[float, float]:
    results = []
    with tempfile.TemporaryDirectory() as work:
        Path(work, "fedavg.py").write_text(FEDAVG)
        file = Path(work, "2nn.yaml")
        for rounds in WARM_UP, WARM_UP + args.rounds:
            file.write_text(json.dumps({
                "data": {"name": "fashion-mnist", "path": args.data},
                "partition": {"kind": "iid", "nodes": 100},
                "cohort": {"nodes": 10},
                "architecture": {"name": "mlp", "hidden": [200, 200]},
                "local": {"epochs": 1, "batch": 10, "learning_rate": 0.05},
                "strategy": strategy,
                "rounds": rounds,
                "evaluation": {"every": rounds},
            }))
            command = [args.choir, "simulate", "run", file, "-o", "json"]
            results.append(run(command, PYTHONPATH=str(HERE.parent / "python"), TMPDIR=work))
    short, whole = results
    return (whole["seconds"] - short["seconds"]) / args.rounds, whole["final"]["accuracy"]


def time_pfl(args: argparse.Namespace, processes: int, threads: int) -> tuple[float, float]:
    launcher = [sys.executable]
    if processes > 1:
        launcher += ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1",
                     f"--nproc-per-node={processes}"]
    return run([*launcher, HERE / "pfl_loop.py", args.data, WARM_UP, args.rounds],
               OMP_NUM_THREADS=str(threads), CUDA_VISIBLE_DEVICES="", GLOO_SOCKET_IFNAME="lo")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--choir", default="choir", help="the binary")
    parser.add_argument("--data", type=os.path.abspath, required=True, help="directory of the four .gz files")
    parser.add_argument("--rounds", type=int, default=50, help="timed rounds per run")
    parser.add_argument("--repeats", type=int, default=5)
    parser.add_argument("--no-pfl", action="store_true", help="time only choir")
    args = parser.parse_args()

    cores = len(os.sched_getaffinity(0))
    systems = {
        "choir, built-in": partial(time_choir, args, {"name": "fedavg"}),
        "choir, Python": partial(time_choir, args, {"name": "external", "command": [sys.executable, "fedavg.py"]}),
    }
    if not args.no_pfl:
        for processes, threads in (1, 1), (1, cores), (min(cores, 10), 1):
            systems[f"pfl, {processes=} {threads=}"] = partial(time_pfl, args, processes, threads)
    times: dict[str, list[float]] = {name: [] for name in systems}
    accuracy = {}
    for repeat in range(args.repeats):
        for name, measure in systems.items():
            seconds, accuracy[name] = measure()
            times[name].append(seconds)
            print(f"repeat {repeat + 1}: {name}: {seconds:.4f} s", file=sys.stderr)

    print(f"{'seconds per round':28} median  min     max     accuracy after {WARM_UP + args.rounds} rounds")
    for name, t in times.items():
        print(f"{name:28} {statistics.median(t):.4f}  {min(t):.4f}  {max(t):.4f}  {accuracy[name]:.3f}")
    builtin, python, *pfl = map(statistics.median, times.values())
    print(f"Python / built-in: {python / builtin:.2f}")
    if pfl:
        print(f"fastest pfl / Python: {min(pfl) / python:.2f}")


if __name__ == "__main__":
    main()
