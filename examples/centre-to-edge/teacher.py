"""Train a convolutional network on Fashion-MNIST, and save it as ONNX with its answers to the validation rows.

    python teacher.py DATA_DIR teacher.onnx answers.npy

The centre has only the first 40,000 training images. The others belong to the gates and the nodes.
"""

import gzip
import sys
from pathlib import Path

import numpy as np
import torch
from rows import PARTS
from torch import Tensor, nn

ROWS, EPOCHS, BATCH = 40_000, 3, 64


def block(inputs: int, outputs: int) -> nn.Sequential:
    conv = nn.Conv2d(inputs, outputs, 3, padding=1, bias=False)
    return nn.Sequential(conv, nn.BatchNorm2d(outputs), nn.ReLU())


class Teacher(nn.Module):
    """Takes pixels from 0 to 255, as the schema has them, and returns logits."""

    def __init__(self) -> None:
        super().__init__()
        self.features = nn.Sequential(
            block(1, 32), nn.MaxPool2d(2), block(32, 64), nn.MaxPool2d(2), block(64, 64)
        )
        self.classifier = nn.Sequential(
            nn.Flatten(), nn.Linear(64 * 7 * 7, 256), nn.ReLU(), nn.Dropout(0.2), nn.Linear(256, 10)
        )

    def forward(self, pixels: Tensor) -> Tensor:
        logits: Tensor = self.classifier(self.features((pixels - 73.0) / 90.0))
        return logits


def read(path: Path, header: int) -> Tensor:
    return torch.frombuffer(bytearray(gzip.decompress(path.read_bytes())), dtype=torch.uint8)[header:]


def train(images: Tensor, labels: Tensor) -> Teacher:
    model = Teacher()
    optimiser = torch.optim.AdamW(model.parameters(), fused=True)
    steps = EPOCHS * len(images) // BATCH
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimiser, 2e-3, total_steps=steps)
    for epoch in range(EPOCHS):
        total = 0.0
        for rows in torch.randperm(len(images)).split(BATCH):
            batch = images[rows].float().to(memory_format=torch.channels_last)
            loss = nn.functional.cross_entropy(model(batch), labels[rows])
            optimiser.zero_grad()
            loss.backward()
            optimiser.step()
            schedule.step()
            total += loss.item() * len(rows)
        print(f"epoch {epoch + 1}: loss {total / len(images):.3f}", flush=True)
    return model.eval()


def main(data: Path, out: Path, answers: Path) -> None:
    torch.manual_seed(1)
    images = read(data / "train-images-idx3-ubyte.gz", 16).reshape(-1, 1, 28, 28)
    labels = read(data / "train-labels-idx1-ubyte.gz", 8)[:ROWS].long()
    model = train(images[:ROWS], labels)
    with torch.no_grad():
        np.save(answers, model(images[list(PARTS["train"]["validation"])].float()).numpy())
    torch.onnx.export(model, (images[:2].float(),), out, dynamic_shapes=({0: "rows"},), external_data=False)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]))
