"""choir without Python: the nodes store the images of apps/learning.py, and train its network."""

import json
import os
from pathlib import Path

import numpy as np
from apps import learning
from choir_system import Choir

SCHEMA = """name: images
unit: image
label: kind
image: [28, 28]
columns: [{name: kind, kind: category, categories: ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]}]
"""


class BuiltIn(Choir):
    node_settings = ""

    def write_job(self, rounds: int) -> None:
        os.environ["IMAGES"] = self.env["IMAGES"]
        Path("schema.yaml").write_text(SCHEMA)
        # The NumPy trainer evaluates each model on one client. Here, the nodes share these images.
        share = learning.TEST_ROWS // len(self.clients)
        for i, node in enumerate(self.clients):
            self.store(node, "train", *learning.images("train", learning.ROWS * i, learning.ROWS))
            self.store(node, "validation", *learning.images("t10k", share * i, share))
        Path("job.yaml").write_text(
            f"name: bench\nrounds: {rounds}\npublish: none\nschema: schema.yaml\n"
            "architecture: {name: mlp, hidden: [200, 200]}\n"
            f"local: {{batch: {learning.BATCH}, learning_rate: {learning.LEARNING_RATE}}}\n"
            "privacy: {updates: plain}\n"
        )

    def store(self, node: str, part: str, pixels: np.ndarray, labels: np.ndarray) -> None:
        header = ",".join(["kind", *(f"p{i}" for i in range(pixels.shape[1]))])
        rows = np.column_stack([labels, np.rint(pixels * 255)])
        np.savetxt("images.csv", rows, "%d", ",", header=header, comments="")
        self.run(f"./choir data import --config {node}.yaml --schema schema.yaml --part {part} images.csv")

    def await_end(self) -> None:
        """Nodes do not log when a model arrives, so the time also includes the whole extra round."""
        self.run("./choir job watch bench")

    def accuracy(self, model: int) -> float:
        """Returns the accuracy that the nodes reported for the model of so many rounds."""
        job = json.loads(self.run("./choir job show bench -o json"))
        trained = [r for r in job["rounds"] if r["kind"] == "train"]
        return trained[model]["metrics"]["accuracy"]
