"""Does compression damage a user's own model? Trains six unlike models on three unlike nodes.

    python3 bench/trainers.py [--seeds 3] [MODEL...]

It needs $CHOIR, $CHOIR_DATA with fashion-mnist, banking77 and tinyshakespeare, PyTorch,
torchvision, and the pretrained timm/resnet18.a1_in1k from Hugging Face's hub. Experiments use the
arithmetic of real nodes. For each model, it prints the final validation loss with exact updates, and
with a job's default compression, plain and masked.
"""

import argparse
import csv
import gzip
import json
import os
import subprocess
import sys
import tempfile
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import choir
import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

DATA = Path(os.environ.get("CHOIR_DATA", ".")).resolve()
NODES = 3
ROUNDS = 8


class Case:
    """A model, its examples, and how a node trains it. The default is a classifier."""

    rate = 1e-3
    steps = 10

    def __init__(self, net: nn.Module, x: Tensor, y: Tensor) -> None:
        self.net = net
        self.x = x
        self.y = y

    def shard(self, node: int, part: str) -> Tensor:
        """Returns a node's examples. Half of them go to nodes by their label."""
        index = torch.arange(len(self.y))
        label = self.y.reshape(len(self.y), -1)[:, 0]
        owner = torch.where(index % 2 == 0, label, index // 2) % NODES
        return index[(owner == node) & ((index // 6 % 5 == 0) == (part == "test"))]

    def loss(self, rows: Tensor) -> Tensor:
        return functional.cross_entropy(self.net(self.x[rows]), self.y[rows])

    def fit(self, rows: Tensor) -> None:
        optimiser = torch.optim.Adam([p for p in self.net.parameters() if p.requires_grad], self.rate)
        for _ in range(self.steps):
            optimiser.zero_grad()
            self.loss(rows[torch.randint(len(rows), (32,))]).backward()
            optimiser.step()


def images(count: int) -> tuple[Tensor, Tensor]:
    def read(name: str, skip: int) -> Tensor:
        body = gzip.decompress((DATA / "fashion-mnist" / f"t10k-{name}-ubyte.gz").read_bytes())
        return torch.tensor(np.frombuffer(body, "u1", offset=skip))

    return read("images-idx3", 16).reshape(-1, 784)[:count] / 255, read("labels-idx1", 8)[:count].long()


class Linear(Case):
    """Softmax regression on 4,000 features whose units span six orders of magnitude."""

    def __init__(self) -> None:
        z = torch.randn(3000, 4000)
        self.units = 10 ** (6 * torch.rand(4000) - 2)
        net = nn.Linear(4000, 40, bias=False)
        nn.init.zeros_(net.weight)
        super().__init__(net, z * self.units, z[:, :40].argmax(1))

    def fit(self, rows: Tensor) -> None:
        weight = next(self.net.parameters())
        for _ in range(3):
            (gradient,) = torch.autograd.grad(self.loss(rows[torch.randint(len(rows), (256,))]), weight)
            weight.data -= 0.5 * gradient / self.units**2


class Centroids(Case):
    """k-means with 200 centres of 784 pixels."""

    def __init__(self) -> None:
        x, y = images(9000)
        self.centres = nn.Parameter(x[torch.randperm(9000)[:200]] + 0.1 * torch.rand(200, 784))
        super().__init__(nn.ParameterList([self.centres]), x, y)

    def loss(self, rows: Tensor) -> Tensor:
        return torch.cdist(self.x[rows], self.centres).amin(1).square().mean()

    def fit(self, rows: Tensor) -> None:
        x = self.x[rows[torch.randperm(len(rows))[:2000]]]
        nearest = torch.cdist(x, self.centres.data).argmin(1)
        self.centres.data.index_reduce_(0, nearest, x, "mean", include_self=False)


def pretrained() -> Case:
    """The first stages of a pretrained ResNet-18, with BatchNorm and dead channels."""
    import huggingface_hub
    import safetensors.torch
    import torchvision

    whole = torchvision.models.resnet18()
    weights = huggingface_hub.hf_hub_download("timm/resnet18.a1_in1k", "model.safetensors")
    whole.load_state_dict(safetensors.torch.load_file(weights))
    stem = [whole.conv1, whole.bn1, whole.relu, whole.maxpool, whole.layer1, whole.layer2[0]]
    x, y = images(3000)
    net = nn.Sequential(*stem, nn.Flatten(), nn.Linear(128 * 4 * 4, 10))
    case = Case(net, x.reshape(-1, 1, 28, 28).expand(-1, 3, -1, -1), y)
    case.steps = 5
    return case


def embeddings() -> Case:
    """Hashed words in a large table, of which a round changes few rows, and a small head."""
    with open(DATA / "banking77" / "train.csv", encoding="utf-8") as file:
        rows = list(csv.DictReader(file))
    names = sorted({row["category"] for row in rows})
    words = [[1 + zlib.crc32(w.encode()) % 39_999 for w in row["text"].lower().split()] for row in rows]
    table = nn.EmbeddingBag(40_000, 32, padding_idx=0)
    table.weight.data *= 0.1
    x = torch.tensor([(w + [0] * 24)[:24] for w in words])
    case = Case(nn.Sequential(table, nn.Linear(32, 77)), x, torch.tensor([names.index(r["category"]) for r in rows]))
    case.rate = 0.03
    return case


class Transformer(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.tokens = nn.Embedding(128, 96)
        self.positions = nn.Parameter(0.1 * torch.randn(16, 96))
        self.layers = nn.ModuleList(nn.TransformerEncoderLayer(96, 4, 256, 0, batch_first=True) for _ in range(2))
        self.head = nn.Linear(96, 128)

    def forward(self, x: Tensor) -> Tensor:
        hidden = self.tokens(x) + self.positions
        for layer in self.layers:
            hidden = layer(hidden, nn.Transformer.generate_square_subsequent_mask(16), is_causal=True)
        logits: Tensor = self.head(hidden)
        return logits.transpose(1, 2)


def transformer() -> Case:
    text = max((DATA / "tinyshakespeare").glob("*.txt"), key=lambda f: f.stat().st_size).read_bytes()
    lines = torch.tensor(list(text[: 17 * 4000])).reshape(-1, 17)
    case = Case(Transformer(), lines[:, :-1], lines[:, 1:])
    case.rate = 3e-3
    return case


class Adapted(nn.Module):
    """A frozen layer with a LoRA adapter of rank 32."""

    def __init__(self, inputs: int) -> None:
        super().__init__()
        self.base = nn.Linear(inputs, 768).requires_grad_(False)
        self.a = nn.Linear(inputs, 32, bias=False)
        self.b = nn.Linear(32, 768, bias=False)
        nn.init.zeros_(self.b.weight)

    def forward(self, x: Tensor) -> Tensor:
        return functional.relu(self.base(x) + self.b(self.a(x)))


def lora() -> Case:
    return Case(nn.Sequential(Adapted(784), Adapted(768), Adapted(768), nn.Linear(768, 10)), *images(6000))


CASES: dict[str, Callable[[], Case]] = {
    "linear": Linear,
    "resnet": pretrained,
    "embeddings": embeddings,
    "transformer": transformer,
    "lora": lora,
    "k-means": Centroids,
}


def serve(name: str) -> None:
    torch.set_default_device("cuda" if torch.cuda.is_available() else "cpu")
    torch.manual_seed(0)
    case = CASES[name]()

    @choir.trainer
    def train(model: Any, rows: Any, task: Any) -> int:
        own = case.shard(task.node_settings["partition-id"], "train")
        case.fit(own)
        return len(own)

    @choir.evaluator
    def evaluate(model: Any, task: Any) -> tuple[int, None, float]:
        own = case.shard(task.node_settings["partition-id"], "test")
        with torch.no_grad():
            return len(own), None, float(case.loss(own))

    choir.serve(case.net)


def measure(name: str, seeds: int, work: Path) -> None:
    script = str(Path(__file__).resolve())
    environment = [f"CASE={name}", f"CHOIR_DATA={DATA}", f"PYTHONPATH={os.environ.get('PYTHONPATH', '')}"]
    start = work / f"{name}.safetensors"
    subprocess.run([sys.executable, script, "--save", start], env=os.environ | {"CASE": name}, check=True)
    encodings = ("exact", "none", "plain"), ("plain", "adaptive", "plain"), ("masked", "adaptive", "masked")
    for label, codec, updates in encodings:
        experiment = {
            "name": name,
            "rounds": ROUNDS,
            "trainer": {"command": [sys.executable, script], "env": environment},
            "architecture": {"name": "external", "model": str(start)},
            "data": {"name": "trainer"},
            "partition": {"nodes": NODES},
            "evaluation": {"every": ROUNDS},
            "compression": {"codec": codec},
            "privacy": {"updates": updates},
        }
        (work / "experiment.yaml").write_text(json.dumps(experiment))
        losses = []
        for seed in range(1, seeds + 1):
            command = [os.environ["CHOIR"], "simulate", "run", str(work / "experiment.yaml"), "--workers", "1"]
            done = subprocess.run([*command, "--seed", str(seed), "-o", "json"], check=True, stdout=subprocess.PIPE)
            result = json.loads(done.stdout)
            losses.append(f"{result['final']['loss']:.4f}")
        print(f"{name:12} {label:7} loss {' '.join(losses)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("models", nargs="*", choices=CASES)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        for name in arguments.models or CASES:
            measure(name, arguments.seeds, Path(work))


if __name__ == "__main__":
    if "CASE" in os.environ:
        serve(os.environ["CASE"])
    else:
        main()
