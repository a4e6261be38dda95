"""Saves two modules as a trainer does, and PyTorch's outputs for one of them.

It needs torch and onnx. Run it in this folder, with examples/trainer in PYTHONPATH.
"""

import json
import sys

import choir
import torch
from torch import nn


class Residual(nn.Module):
    """A network for images whose last sigmoid is part of its answer."""

    def __init__(self) -> None:
        super().__init__()
        self.conv, self.norm = nn.Conv2d(3, 3, 3, padding=1), nn.BatchNorm2d(3)
        self.fc = nn.Linear(3 * 4 * 6, 1)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return torch.sigmoid(self.fc(torch.relu(x + self.norm(self.conv(x))).flatten(1)))


class Line(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.fc = nn.Linear(6, 1)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return self.fc(x)


def save(net: nn.Module, example: torch.Tensor, name: str) -> None:
    sys.argv[1:] = ["--save", name + ".safetensors"]
    try:
        choir.serve(net, example=example)
    except SystemExit:
        pass


torch.manual_seed(1)
x, net = torch.rand(2, 4, 6, 3), Residual()
net(3 * torch.randn(9, 3, 4, 6) + 1)  # moves the running statistics
with open("residual.json", "w") as f:
    y = net.eval()(x.permute(0, 3, 1, 2))
    print(json.dumps({"x": x.ravel().tolist(), "y": y.ravel().tolist()}), file=f)
save(net, x.permute(0, 3, 1, 2), "residual")
save(Line(), torch.zeros(2, 6), "line")
