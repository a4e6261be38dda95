"""Tests choir.simulate with the real binary. TestNotebook runs this file."""

import contextlib
import io
import os
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import choir
import numpy as np
import pandas as pd

BLOBS = {"data": {"name": "blobs", "examples": 200}, "partition": {"kind": "iid", "nodes": 2}, "rounds": 3,
         "architecture": {"name": "mlp", "hidden": [4]}}
SCRIPT = """
import choir, os, signal, sys, warnings

def aggregate(model, updates, server):
    {}
    server.metrics["calls"] = server.state["calls"] = server.state.get("calls", 0) + 1
    return updates[0].model

choir.serve_strategy(aggregate)
"""


def external(statement, **settings):
    Path("mine.py").write_text(SCRIPT.format(statement))
    return {**BLOBS, "strategy": {"name": "external", "command": ["python3", "mine.py"], "settings": settings}}


class Simulate(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory(prefix="a [b] ")
        self.addCleanup(directory.cleanup)
        os.chdir(directory.name)

    def test_records_have_types(self):
        grid = {"local.learning_rate": [1e-05, np.float32(0.1)], "fleet.dropout": np.array([0, 0.01]),
                "architecture.hidden": [[2], (2, 3)], "local.epochs": [2]}
        with patch.dict(os.environ, JOB_COMPLETION_INDEX="1", JOB_COMPLETIONS="2"):
            records = choir.simulate(BLOBS, {"evaluation.every": np.int64(3)}, grid=grid, seeds=np.arange(2))
        frame = pd.DataFrame(records)
        self.assertEqual(list(frame.groupby([*grid, "seed"]).size()), [3] * 16)
        self.assertEqual(set(frame["local.learning_rate"]), {1e-05, 0.1})
        self.assertEqual([frame[c].dtype.kind for c in ("seed", "round", "accuracy")], ["i", "i", "f"])
        self.assertEqual(frame.accuracy.count(), 16)
        self.assertEqual(os.listdir(), [])

    def test_only_requested_runs(self):
        choir.simulate("quick", {"rounds": 1}, seeds=[0, 1], out="out")
        runs = choir.simulate("quick", {"rounds": 1}, seeds=[1], out=Path("out"), per="run")
        self.assertEqual([(r["seed"], r["rounds"]) for r in runs], [(1, 1)])
        with self.assertRaisesRegex(choir.SimulationError, "fedavgg") as caught:
            choir.simulate("quick", {"strategy.name": "fedavgg"}, out="out")
        self.assertEqual(caught.exception.records, [])

    def test_script_gets_settings_and_environment(self):
        np.savez("données.npz", x=np.eye(40), y=np.arange(40) % 2)
        want = {"tiny": 1e-05, "on": True, "text": "1", "list": "a,b"}
        x = external(f"assert (server.settings, sys.prefix) == {want, sys.prefix}; warnings.warn('careful')",
                     tiny=1e-05, on=np.True_)
        x["data"] = {"path": Path("données.npz")}
        variants = [{"strategy.settings.list": "a,b"}, {"strategy.name": "fedprox", "strategy.mu": 0.1}]
        with patch.dict(os.environ, PATH="/nowhere", PYTHONPATH=""), self.assertWarnsRegex(RuntimeWarning, "careful"):
            runs = choir.simulate(x, {"strategy.settings.text": "1"}, variants=variants, per="run")
        self.assertEqual({r["strategy.name"]: r["server.calls"] for r in runs}, {"external": 3, "fedprox": None})

    def test_crash_keeps_other_runs(self):
        with self.assertRaisesRegex(choir.SimulationError, "(?s)mine.py.*ZeroDivisionError") as caught:
            choir.simulate(external("1 / 0"), grid={"strategy.name": ["external", "fedavg"]})
        self.assertEqual(len(caught.exception.records), 3)

    def test_divergence_keeps_other_runs(self):
        with self.assertWarnsRegex(RuntimeWarning, "diverged"):
            runs = choir.simulate(BLOBS, grid={"local.learning_rate": [0.1, 1e30]}, per="run")
        self.assertEqual([(bool(r["diverged"]), r["accuracy"] is None) for r in runs], [(False, False), (True, True)])

    def test_interrupt_and_resume(self):
        x = external("if server.round == int(os.getenv('STOP', 0)): "
                     "print(os.getpid(), os.getppid(), file=open('pids', 'w'), flush=True); signal.pause()")
        os.mkfifo("pids")
        code = ("import choir, signal; signal.signal(signal.SIGINT, signal.default_int_handler); "
                f"choir.simulate({x}, out='out')")
        with subprocess.Popen([sys.executable, "-c", code], env={**os.environ, "STOP": "3"},
                              start_new_session=True, stderr=subprocess.PIPE) as kernel:
            pids = Path("pids").read_text().split()
            os.killpg(kernel.pid, signal.SIGINT)  # as Jupyter and terminals do
            self.assertIn(b"KeyboardInterrupt", kernel.communicate()[1])
        self.assertEqual([Path("/proc", pid).exists() for pid in pids], [False, False])
        os.remove("pids")
        os.mkdir("pids")  # the script now fails if it repeats the round STOP
        with patch.dict(os.environ, STOP="2"):
            resumed = choir.simulate(x, out="out")
        self.assertEqual(resumed, choir.simulate(x))

    def test_progress_arrives_during_the_run(self):
        class Impatient(io.StringIO):
            def write(self, text):
                if "sweep: round" in text:
                    raise KeyboardInterrupt

        with contextlib.redirect_stderr(Impatient()), self.assertRaises(KeyboardInterrupt):
            choir.simulate("quick", {"rounds": 10000}, out="out")
        self.assertFalse(Path("out/results.csv").exists())

    def test_mistakes(self):
        with self.assertRaisesRegex(choir.SimulationError, "(?s)roundz.*hint:"):
            choir.simulate({"roundz": 1})
        with patch.dict(os.environ, CHOIR="", PATH="/nowhere"), self.assertRaisesRegex(choir.SimulationError, "CHOIR"):
            choir.simulate("quick")
        for bad in {"seeds": 3}, {"seeds": []}, {"per": "seed"}, {"grid": {"name": "ab"}}, {"grid": {"name": ["a,b"]}}:
            with self.subTest(bad), self.assertRaises(ValueError):
                choir.simulate("quick", **bad)


if __name__ == "__main__":
    unittest.main(buffer=True)
