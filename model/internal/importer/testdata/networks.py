"""python3 networks.py [--full] DIR [NAME...]: exports networks with both of PyTorch's exporters.

Beside each NAME.onnx it writes NAME.json, with random rows and onnxruntime's answers to them.
Without --full it makes the tiny graphs of testdata/networks. Cases that exist are kept.
"""

import argparse
import base64
import json
import warnings
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime
import torch
import torchvision
from onnxscript import FLOAT
from onnxscript import opset18 as op
from torch import Tensor, nn
from torchvision.models import mobilenetv2, resnet, shufflenetv2
from torchvision.ops import SqueezeExcitation

# A way to export: whether by dynamo, and the batch size, which is 0 for any.
WAYS = {
    "legacy": (False, 0),
    "dynamo": (True, 0),
    "legacy-fixed": (False, 2),
    "dynamo-fixed": (True, 1),
}


@dataclass
class Case:
    """A network and what it reads."""

    build: Callable[[], nn.Module]
    shape: list[int]  # of choir's input; images are height, width, channels
    ids: dict[str, int] = field(default_factory=dict)  # width of each input of ids


class Normalised(nn.Module):
    """Standardises its input, which has this many axes after the channels."""

    def __init__(self, channels: int, axes: int = 0) -> None:
        super().__init__()
        self.mean = torch.randn(channels, *[1] * axes)
        self.deviation = torch.rand(channels, *[1] * axes) + 0.5

    def forward(self, x: Tensor) -> Tensor:
        return (x * 0.5 - self.mean) / self.deviation


class View(nn.Module):
    """Flattens by arithmetic on shapes."""

    def forward(self, x: Tensor) -> Tensor:
        return x.view(x.size(0), -1)


class Recommender(nn.Module):
    """Two embeddings and an LSTM of one step."""

    def __init__(self, users: int, items: int, dim: int) -> None:
        super().__init__()
        self.user, self.item = nn.Embedding(users, dim), nn.Embedding(items, dim)
        self.lstm = nn.LSTM(2 * dim, 2 * dim, batch_first=True)
        self.out = nn.Linear(2 * dim, 1)

    def forward(self, user: Tensor, item: Tensor) -> Any:
        pair = torch.cat([self.user(user), self.item(item)], -1).unsqueeze(1)
        return self.out(self.lstm(pair)[0][:, -1])


class History(nn.Module):
    """A user, and recurrent layers over the user's items."""

    def __init__(self, cell: Callable[..., nn.Module], depth: int) -> None:
        super().__init__()
        self.user, self.item = nn.Embedding(IDS, 3), nn.Embedding(IDS, 4)
        self.cell, self.out = cell(4, 5, depth, batch_first=True), nn.Linear(8, 3)

    def forward(self, user: Tensor, items: Tensor) -> Any:
        return self.out(torch.cat([self.cell(self.item(items))[0][:, -1], self.user(user)], 1))


IDS = 7  # rows hold ids below this, 0 too


def perceptron(inputs: int, width: int) -> nn.Module:
    return nn.Sequential(
        *[Normalised(inputs), nn.Linear(inputs, width), nn.BatchNorm1d(width), nn.ReLU()],
        *[nn.Dropout(), nn.Linear(width, width), nn.LayerNorm(width), nn.Tanh()],
        *[nn.BatchNorm1d(width), nn.Linear(width, 1), nn.Sigmoid()],
    )


def cnn(height: int, width: int, filters: int) -> nn.Module:
    return nn.Sequential(
        *[Normalised(3, 2), nn.Conv2d(3, filters, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2)],
        *[nn.Conv2d(filters, 4, 3, padding="same"), nn.AvgPool2d(2), View(), nn.ReLU()],
        *[nn.Linear(height // 4 * (width // 4) * 4, 3), nn.LogSoftmax(1)],
    )


def blocks() -> nn.Module:
    """One block each of ResNet, MobileNet v2 and v3, and two of ShuffleNet v2."""
    return nn.Sequential(
        *[nn.Conv2d(3, 4, 3, padding=1), nn.MaxPool2d(3, 2, 1), resnet.BasicBlock(4, 4)],
        *[mobilenetv2.InvertedResidual(4, 4, 1, 2), nn.Hardswish()],
        SqueezeExcitation(4, 3, scale_activation=nn.Hardsigmoid),
        *[shufflenetv2.InvertedResidual(4, 12, 2), shufflenetv2.InvertedResidual(12, 12, 1)],
        *[nn.AvgPool2d(3, 1, 1), nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(12, 3)],
    )


def vision(name: str) -> Case:
    return Case(lambda: torchvision.models.get_model(name), [224, 224, 3])


PAIR, ITEMS = {"user": 1, "item": 1}, {"user": 1, "items": 4}
TINY = {
    "perceptron": Case(lambda: perceptron(5, 6), [5]),
    "cnn": Case(lambda: cnn(8, 12, 3), [8, 12, 3]),
    "blocks": Case(blocks, [8, 12, 3]),
    "recommender": Case(lambda: Recommender(IDS, IDS, 2), [2], PAIR),
    "lstm": Case(lambda: History(nn.LSTM, 2), [5], ITEMS),
    "gru": Case(lambda: History(nn.GRU, 1), [5], ITEMS),
}
FULL = {
    "perceptron": Case(lambda: perceptron(22, 256), [22]),
    "cnn": Case(lambda: cnn(224, 224, 16), [224, 224, 3]),
    "recommender": Case(lambda: Recommender(501, 201, 8), [2], PAIR),
    "resnet18": vision("resnet18"),
    "mobilenet_v2": vision("mobilenet_v2"),
    "mobilenet_v3_small": vision("mobilenet_v3_small"),
    "mobilenet_v3_large": vision("mobilenet_v3_large"),
    "shufflenet_v2": vision("shufflenet_v2_x1_0"),
}


def random_rows(case: Case, count: int) -> Tensor:
    if case.ids:
        return torch.arange(count * case.shape[0]).mul(3).remainder(IDS).view(count, -1).float()
    # Rows differ in level, too, or they would all be alike after a global pool.
    level = torch.randn(count, *[1] * (len(case.shape) - 1), case.shape[-1])
    return torch.randn(count, *case.shape) + level / 2


def graph_inputs(case: Case, rows: Tensor) -> dict[str, Tensor]:
    if case.ids:
        parts = rows.long().split(list(case.ids.values()), 1)
        return {name: x.squeeze(1).clone() for name, x in zip(case.ids, parts, strict=True)}
    return {"x": rows.permute(0, 3, 1, 2).contiguous() if rows.dim() == 4 else rows}


def randomised(case: Case) -> nn.Module:
    """Builds a network whose BatchNorms fit their inputs roughly, so that no output vanishes."""
    torch.manual_seed(0)
    net = case.build()
    norms = [m for m in net.modules() if isinstance(m, nn.BatchNorm1d | nn.BatchNorm2d)]
    with torch.no_grad():
        for m in net.modules():
            if isinstance(m, nn.BatchNorm1d | nn.BatchNorm2d | nn.LayerNorm):
                m.weight.uniform_(0.5, 1.5)
                m.bias.normal_(0.3, 0.3)
        for m in norms:
            m.momentum = 1
        net(*graph_inputs(case, random_rows(case, 4)).values())
        for m in norms:
            assert m.running_var is not None
            m.running_var.mul_(torch.rand_like(m.running_var) / 2 + 1)
    return net.eval()


def unbind(self: FLOAT, dim: int = 0) -> Sequence[FLOAT]:
    """Replaces that of onnxscript 0.5.6, which fails for one step or one recurrent layer."""
    shape: Any = self.shape
    return [op.Gather(self, i, axis=dim) for i in range(shape[dim])]


def export(net: nn.Module, case: Case, way: str, path: Path, optimize: bool = True) -> None:
    dynamo, batch = WAYS[way]
    example = graph_inputs(case, random_rows(case, batch or 2))
    more: dict[str, Any] = {"dynamo": dynamo, "input_names": list(example), "verbose": False}
    if dynamo:
        more["optimize"] = optimize
    if dynamo and any(isinstance(m, nn.RNNBase) and m.num_layers == 1 for m in net.modules()):
        more["custom_translation_table"] = {torch.ops.aten.unbind.int: unbind}
    if not batch and dynamo:
        more["dynamic_shapes"] = [{0: torch.export.Dim.DYNAMIC} for _ in example]
    elif not batch:
        more["dynamic_axes"] = {name: {0: "rows"} for name in example}
    torch.onnx.export(net, tuple(example.values()), path, **more)


def strip(path: Path) -> None:
    """Removes stack traces and other notes, which make up most of a tiny file."""
    model = onnx.load(path, load_external_data=False)
    graph = model.graph
    del graph.value_info[:]
    for part in [graph, *graph.node, *graph.input, *graph.output, *graph.initializer]:
        kept = [p for p in part.metadata_props if p.key.endswith("name_scopes")]
        del part.metadata_props[:]
        part.metadata_props.extend(kept)
    path.write_bytes(model.SerializeToString())
    data = path.with_suffix(".onnx.data")
    if data.exists() and not data.stat().st_size:
        data.unlink()


def answer(net: nn.Module, case: Case, way: str, path: Path) -> float:
    """Writes onnxruntime's answers, and returns their relative distance from PyTorch's."""
    count = 4 if case.ids else 2
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    session = onnxruntime.InferenceSession(path, options)
    rows = random_rows(case, count)
    outputs = [
        session.run(None, {name: x.numpy() for name, x in graph_inputs(case, batch).items()})[0]
        for batch in rows.split(WAYS[way][1] or count)
    ]
    columns, at = [], 0
    for name, width in case.ids.items():
        columns.append({"Name": name, "At": at, "Width": width, "IDs": True})
        at += width
    facts = {
        "Input": {"Shape": case.shape, "Columns": columns},
        "Rows": base64.b64encode(rows.numpy().astype("<f4").tobytes()).decode(),
        "Outputs": np.concatenate(outputs).ravel().tolist(),
    }
    path.with_suffix(".json").write_text(json.dumps(facts) + "\n")
    own = net(*graph_inputs(case, rows).values()).detach().numpy()
    return float(np.abs(np.concatenate(outputs) - own).max() / np.abs(own).max())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("dir", type=Path)
    parser.add_argument("names", nargs="*")
    args = parser.parse_args()
    warnings.simplefilter("ignore")
    onnxruntime.set_default_logger_severity(3)
    args.dir.mkdir(parents=True, exist_ok=True)
    for way in WAYS:
        for name, case in (FULL if args.full else TINY).items():
            path = args.dir / f"{name}-{way}.onnx"
            if path.with_suffix(".json").exists() or (args.names and name not in args.names):
                continue
            net = randomised(case)
            export(net, case, way, path)
            if (distance := answer(net, case, way, path)) > 1e-4:
                # onnxscript 0.5.6 gives convolutions with the same input the same folded bias.
                print(f"{path.stem} differs from PyTorch by {distance:.1e}; trying optimize=False")
                export(net, case, way, path, optimize=False)
                if answer(net, case, way, path) > 1e-4:
                    path.with_suffix(".json").unlink()
                    raise SystemExit(f"{path.stem} still differs from PyTorch")
            if not args.full:
                strip(path)
            print(path.stem, flush=True)


if __name__ == "__main__":
    main()
