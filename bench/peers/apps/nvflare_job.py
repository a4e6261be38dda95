"""nvflare_job.py CLIENTS ROUNDS writes NVFlare's job to jobs/bench: its recipe for NumPy, tuned."""

import json
import sys
from pathlib import Path

import numpy as np
import work
from nvflare.app_common.np.recipes.fedavg import NumpyFedAvgRecipe

clients, rounds = map(int, sys.argv[1:])
np.save("first.npy", work.first())
recipe = NumpyFedAvgRecipe(
    name="bench",
    initial_ckpt=str(Path("first.npy").resolve()),
    train_script="nvflare_trainer.py",
    min_clients=clients,
    num_rounds=rounds,
)
recipe.add_client_file("work.py")
recipe.export("jobs")

meta_file = Path("jobs/bench/meta.json")
meta = json.loads(meta_file.read_text())
meta["min_clients"] = clients - 1  # each round still invites all
meta_file.write_text(json.dumps(meta))

server_file = Path("jobs/bench/app/config/config_fed_server.json")
server = json.loads(server_file.read_text())
server["server"] = {"task_request_interval": 0.1}  # the default is 2 s
server["workflows"][0]["args"]["task_check_period"] = 0.02  # 0.5 s
server["dead_client_grace_period"] = 1  # 60 s
server["dead_client_check_lead_time"] = 1  # 30 s
server_file.write_text(json.dumps(server))

client_file = Path("jobs/bench/app/config/config_fed_client.json")
client = json.loads(client_file.read_text())
client["executors"] = [{"tasks": ["train"], "executor": {"path": "nvflare_trainer.Trainer"}}]
client_file.write_text(json.dumps(client))
