"""Compares the masked job of choir init with the plain job that choir try writes from pooled files.

    pip install pandas scikit-learn
    python3 bench/parties.py ./choir loans.csv.gz --label default --by lender --parties 0 1 2

Both federations run real nodes without settings. Each fold withholds a fifth of the rows from all
commands, and each party's node scores its own withheld rows. The result is the parties' mean AUC.
"""

import argparse
import contextlib
import io
import json
import os
import socket
import subprocess
import tempfile
import time
from pathlib import Path

import pandas as pd
from sklearn.metrics import roc_auc_score

FOLDS = 5


class Site(contextlib.ExitStack):
    """A temporary directory, and the processes that run in it."""

    def __init__(self, binary: str) -> None:
        super().__init__()
        self.binary = os.path.abspath(binary)
        self.home = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.env = {**os.environ, "HOME": str(self.home)}

    def run(self, *words: str) -> str:
        done = subprocess.run([self.binary, *words], cwd=self.home, env=self.env, capture_output=True, text=True)
        if done.returncode:
            raise SystemExit(done.stderr)
        return done.stdout

    def start(self, *words: str) -> None:
        """Starts choir up or choir join, and waits for its summary."""
        command, log = [self.binary, *words, "-o", "json"], self.home / "log"
        with log.open("a") as stderr:
            process = subprocess.Popen(command, cwd=self.home, env=self.env, stdout=subprocess.PIPE, stderr=stderr)
        self.callback(process.wait)
        self.callback(process.terminate)
        if not process.stdout or not process.stdout.readline():
            raise SystemExit(log.read_text())


def masked(site: Site, names: list[str], label: str) -> list[str]:
    """Starts the federation, and returns the nodes' configuration files."""
    for name in names:
        draft = site.run("data", "schema", "--draft", f"{name}.csv", "--label", label)
        (site.home / f"{name}.yaml").write_text(draft)
    site.run("init", label, *[f"{name}.yaml" for name in names])
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    site.start("up", label, "--address", f"127.0.0.1:{port}")
    for name in names:
        site.run("invite", name, "--context", f"{label}/context")
        site.start("join", f"{name}.invite", f"{name}.csv")
    return [f"{name}/node.yaml" for name in names]


def plain(site: Site, names: list[str], label: str) -> list[str]:
    site.run("try", *[f"{name}.csv" for name in names], "--label", label, "--out", "chain")
    print((site.home / "chain/job.yaml").read_text().splitlines()[0])
    site.start("up", "chain")
    return [f"chain/nodes/{name}.yaml" for name in names]


def served_auc(site: Site, config: str, test: pd.DataFrame, label: str) -> float:
    def is_ready() -> bool:
        models = json.loads(site.run("node", "status", "--config", config, "-o", "json")).get("personal")
        return bool(models) and not models[0].get("due")

    while not is_ready():
        time.sleep(1)
    test.drop(columns=label).to_csv(site.home / "test.csv", index=False)
    scored = pd.read_csv(io.StringIO(site.run("predict", label, "test.csv", "--config", config)))
    return float(roc_auc_score(test[label].astype(int), scored.probability))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("choir")
    parser.add_argument("file")
    parser.add_argument("--label", required=True, help="a lower-case column with the values 0 and 1")
    parser.add_argument("--by", required=True, help="the column that names each row's party")
    parser.add_argument("--parties", nargs="+", required=True)
    args = parser.parse_args()
    rows = pd.read_csv(args.file, dtype=str, keep_default_na=False)
    parties = {f"party-{value}": rows[rows[args.by] == value] for value in args.parties}
    results = pd.DataFrame()
    for fold in range(FOLDS):
        for federate in masked, plain:
            with Site(args.choir) as site:
                for name, own in parties.items():
                    own[own.index % FOLDS != fold].to_csv(site.home / f"{name}.csv", index=False)
                configs = federate(site, list(parties), args.label)
                tests = [own[own.index % FOLDS == fold] for own in parties.values()]
                aucs = [served_auc(site, c, test, args.label) for c, test in zip(configs, tests, strict=True)]
                results.loc[fold, federate.__name__] = sum(aucs) / len(aucs)
    results["difference"] = results.masked - results.plain
    print(pd.concat([results, results.agg(["mean", "sem"])]).round(3))


if __name__ == "__main__":
    main()
