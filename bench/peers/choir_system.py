"""choir with its defaults, but most cases go without masks or the codec, as the peers do."""

import json
import os
from pathlib import Path

from system import HERE, LIMIT, PORT, System


class Choir(System):
    node_settings = "trainer: {command: [python3, choir_trainer.py]}\n"

    def deploy(self, rounds: int) -> None:
        node_settings = self.node_settings
        if self.case.default and not self.case.learns:
            node_settings = node_settings.replace("choir_trainer.py", "choir_trainer.py, --rounded")
        Path("choir").symlink_to(os.environ["CHOIR"])
        Path("passphrase").touch(0o600)
        Path("passphrase").write_text("many voices, one song\n")
        self.env.update(
            CHOIR_CONTEXT=str(self.dir / "context"),
            CHOIR_PASSPHRASE_FILE=str(self.dir / "passphrase"),
            PYTHONPATH=str(HERE.parents[1] / "python"),
        )
        Path("server.yaml").write_text(
            f"name: server\ncluster: bench\ndir: server\nhealth: 127.0.0.1:9000\n"
            f"address: 127.0.0.1:{PORT}\nlisten: 127.0.0.1:{PORT}\n"
        )
        self.start(
            "server",
            "./choir coordinator --config server.yaml",
            "--bootstrap --root-key root.key --operator ops",
        )
        self.run(f"./choir coordinator ready --config server.yaml --wait {LIMIT}s")
        for i, n in enumerate(self.clients):
            Path(f"{n}.yaml").write_text(
                f"name: {n}\ndir: {n}\nhttp: 127.0.0.1:{10000 + i}\nhealth: 127.0.0.1:{11000 + i}\n"
                + node_settings
            )
            self.run(f"./choir token create --out {n}.token")
            self.start(n, f"./choir node --config {n}.yaml", f"--join-file {n}.token")
        for n in self.clients:
            self.run(f"./choir node ready --config {n}.yaml --wait {LIMIT}s")
        self.write_job(rounds)

    def write_job(self, rounds: int) -> None:
        self.run("python3 choir_trainer.py --save first.safetensors")
        compression = "" if self.case.learns or self.case.default else "compression: {codec: none}\n"
        updates = "masked" if self.case.masked or self.case.default else "plain"
        Path("job.yaml").write_text(
            f"name: bench\nrounds: {rounds}\npublish: none\n{compression}"
            "architecture: {name: external, model: first.safetensors}\n"
            f"privacy: {{updates: {updates}}}\n"
        )

    def submit(self) -> None:
        self.run("./choir job submit job.yaml")

    def state(self) -> str:
        return json.loads(self.run("./choir job list -o json"))["jobs"][0]["state"]
