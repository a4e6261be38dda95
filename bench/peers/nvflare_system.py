"""NVFlare, provisioned with mutual TLS. apps/nvflare_job.py has the settings of its job."""

import json
import os
import re
from pathlib import Path

from system import FINISHED, PORT, System

KITS = "workspace/bench/prod_00"
ADMIN = "ops@example.com"
SCHEME = os.environ.get("NVFLARE_SCHEME", "http")  # its transport: http, tcp or grpc
# Seconds of silence after which a client is dead. The default is 600; clients call every 10.
HEARTBEAT_TIMEOUT = 20


class NVFlare(System):
    def deploy(self, rounds: int) -> None:
        self.provision()
        self.start("server", f"bash {KITS}/localhost/startup/sub_start.sh --once")
        self.expect_server()
        for n in self.clients:
            self.start(n, f"bash {KITS}/{n}/startup/sub_start.sh --once")
        self.expect_clients("Successfully registered")
        self.run(f"python3 nvflare_job.py {len(self.clients)} {rounds}")

    def provision(self) -> None:
        builders = "nvflare.lighter.impl."
        project = {
            "api_version": 3,
            "name": "bench",
            "description": "bench",
            "participants": [
                {"name": "localhost", "type": "server", "org": "bench", "fed_learn_port": PORT},
                {"name": ADMIN, "type": "admin", "org": "bench", "role": "project_admin"},
                *({"name": n, "type": "client", "org": "bench"} for n in self.clients),
            ],
            "builders": [
                {"path": builders + "workspace.WorkspaceBuilder"},
                {"path": builders + "static_file.StaticFileBuilder", "args": {"scheme": SCHEME}},
                {"path": builders + "cert.CertBuilder"},
                {"path": builders + "signature.SignatureBuilder"},
            ],
        }
        Path("project.yml").write_text(json.dumps(project))
        self.run("nvflare provision -p project.yml")

        local = Path(KITS, "localhost/local")
        defaults = (local / "resources.json.default").read_text()
        resources = json.loads(defaults.replace("/tmp/nvflare", str(self.dir)))
        if self.case.victim:
            resources["servers"][0]["heart_beat_timeout"] = HEARTBEAT_TIMEOUT
        (local / "resources.json").write_text(json.dumps(resources))

    def submit(self) -> None:
        self.run(f"nvflare job submit -j jobs/bench --startup-kit {KITS}/{ADMIN}")

    def state(self) -> str:
        jobs = self.run(f"nvflare job list --startup-kit {KITS}/{ADMIN}")
        found = re.search(r"FINISHED:\w+|RUNNING|SUBMITTED|DISPATCHED", jobs)
        status = found[0] if found else "unknown"
        return FINISHED if status == "FINISHED:COMPLETED" else status
