"""What all systems share: a server and clients as separate processes, in the current directory."""

import os
import shutil
import socket
import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable
from pathlib import Path

from cases import IMAGES, Case
from processes import read, until
from trainings import Trainings

HERE = Path(__file__).resolve().parent
PORT = 8002  # of the server
LIMIT = 400  # seconds for a step that should succeed; Flower's rounds are long on a busy machine
FINISHED = "finished"  # the state of a job that ended well


class System(ABC):
    """The roles are server, and n1, n2, … for the clients. Each writes to ROLE.log."""

    def __init__(self, case: Case) -> None:
        self.case = case
        self.clients = [f"n{i + 1}" for i in range(case.clients)]
        self.dir = Path.cwd()
        shutil.copytree(HERE / "apps", self.dir, dirs_exist_ok=True)
        if case.learns:
            shutil.copy("learning.py", "work.py")
        self.trainings = Trainings(self.dir / "trainings")
        self.commands: dict[str, tuple[str, dict[str, str]]] = {}
        self.env = {
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HOME": str(self.dir),
            "TMPDIR": str(self.dir),
            "LANG": "C.UTF-8",
            "GODEBUG": os.environ.get("GODEBUG", ""),
            "TRIAL": str(self.dir),
            "IMAGES": str(IMAGES),
            "PARAMETERS": str(case.parameters),
            "OMP_NUM_THREADS": "1",
            "OPENBLAS_NUM_THREADS": "1",
            "FLWR_TELEMETRY_ENABLED": "0",
            "FLWR_DISABLE_UPDATE_CHECK": "1",
        }

    @abstractmethod
    def deploy(self, rounds: int) -> None:
        """Starts the server and the clients, and waits until they are connected.

        It also writes a job of federated averaging, in which every client runs work.train.
        """

    @abstractmethod
    def submit(self) -> None:
        """Starts the job."""

    @abstractmethod
    def state(self) -> str:
        """Returns FINISHED, or else the system's own word for the job's state."""

    def run(self, line: str, *more: str) -> str:
        """Runs a command to its end, and returns its output."""
        done = subprocess.run(
            [*line.split(), *more], env=self.env, text=True, capture_output=True, timeout=LIMIT
        )
        if done.returncode:
            raise RuntimeError(f"{line}: {done.stdout}{done.stderr}")
        return done.stdout

    def start(self, role: str, line: str, first: str = "", **env: str) -> None:
        """Starts a daemon. A restart leaves out the arguments in first."""
        self.commands[role] = line, env
        with open(f"{role}.log", "a") as log:
            subprocess.Popen(
                f"{line} {first}".split(),
                env={**self.env, **env, "ROLE": role},
                stdout=log,
                stderr=log,
            )

    def restart(self, role: str) -> None:
        line, env = self.commands[role]
        self.start(role, line, **env)

    def expect(self, what: str, test: Callable[[], object]) -> None:
        if not until(test, LIMIT):
            raise RuntimeError(f"waited {LIMIT} s for {what}")

    def expect_server(self) -> None:
        self.expect("the server", listening)

    def expect_clients(self, words: str) -> None:
        self.expect("the clients", lambda: all(words in read(f"{n}.log") for n in self.clients))


def listening() -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", PORT)) == 0
