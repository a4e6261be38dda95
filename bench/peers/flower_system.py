"""Three set-ups of Flower."""

import json
import shutil
from pathlib import Path

from processes import read
from system import FINISHED, PORT, System

PROJECT = """[project]
name = "bench"
version = "1.0.0"
[tool.flwr.app]
publisher = "bench"
[tool.flwr.app.components]
serverapp = "app:server"
clientapp = "app:client"
[tool.flwr.app.config]
"""


def certify(system: System) -> None:
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    system.run(f"{new} -subj /CN=root -keyout ca.key -out ca.crt -addext keyUsage=keyCertSign")
    system.run(
        f"{new} -subj /CN=server -keyout server.key -out server.crt -CA ca.crt -CAkey ca.key "
        "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
    )


class Flower(System):
    """A SuperLink with authenticated SuperNodes.

    Its state is in memory for speed, and in SQLite for faults. It installs no dependencies.
    A shorter FLWR_SUPEREXEC_TASK_POLL_INTERVAL gains nothing: Flower starts Python for each
    message, and its other waits of 3 s have no setting.
    """

    isolation = "subprocess"

    def deploy(self, rounds: int) -> None:
        certify(self)
        Path(".flwr").mkdir()
        Path(".flwr/config.toml").write_text(
            '[superlink]\ndefault = "bench"\n[superlink.bench]\n'
            f'address = "127.0.0.1:{PORT}"\nroot-certificates = "{self.dir}/ca.crt"\n'
        )
        self.start(
            "server",
            f"flower-superlink --port {PORT} --isolation {self.isolation} --enable-supernode-auth "
            "--ssl-ca-certfile ca.crt --ssl-certfile server.crt --ssl-keyfile server.key "
            "--disable-runtime-dependency-installation "
            + ("--database state.db" if self.case.victim else ""),
        )
        self.expect_server()
        for i, n in enumerate(self.clients):
            self.run(f"ssh-keygen -q -t ecdsa -b 384 -f {n}.key -N", "")
            self.run(f"flwr supernode register {n}.key.pub")
            self.start(
                n,
                f"flower-supernode --superlink 127.0.0.1:{PORT} --root-certificates ca.crt "
                f"--auth-supernode-private-key {n}.key --port {10000 + i}",
                FLWR_HOME=str(self.dir / n),
            )
        self.expect_clients("SuperNode ID")
        self.write_job(rounds)

    def write_job(self, rounds: int) -> None:
        Path("bench").mkdir()
        shutil.copy("flower_secagg.py" if self.case.masked else "flower_app.py", "bench/app.py")
        shutil.copy("work.py", "bench")
        Path("bench/pyproject.toml").write_text(f"{PROJECT}rounds = {rounds}\nclients = {len(self.clients)}\n")

    def submit(self) -> None:
        self.run("flwr run bench")

    def state(self) -> str:
        answer = json.loads(self.run("flwr list --format json"))
        status = answer["runs"][0]["status"] if answer.get("runs") else "unknown"
        return FINISHED if status == "finished:completed" else status


class FlowerApart(Flower):
    """The ServerApp runs as a service of its own, which the death of the SuperLink spares."""

    isolation = "process"

    def deploy(self, rounds: int) -> None:
        super().deploy(rounds)
        self.start(
            "app",
            f"flower-superexec --root-certificates ca.crt --runtime-api-address 127.0.0.1:{PORT}",
        )


class OldFlower(System):
    """start_server and start_client, which stream over gRPC and never poll."""

    def deploy(self, rounds: int) -> None:
        certify(self)
        self.start("server", f"python3 flower_old.py {PORT} {len(self.clients)} {rounds}")
        self.expect_server()
        for n in self.clients:
            self.start(n, f"python3 flower_old.py {PORT}")
        self.expect("the clients", lambda: "all connected" in read("server.log"))

    def submit(self) -> None:
        Path("submitted").touch()

    def state(self) -> str:
        return FINISHED if "Run finished" in read("server.log") else "unfinished"
