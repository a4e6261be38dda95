"""python3 shops.py [--full] DIR [NAME...]: exports the models of a shop with both of PyTorch's exporters.

Beside each NAME.onnx it writes NAME.json, with random rows and PyTorch's own answers to them.
It makes testdata/shops. With --full it also exports for one row, and models that are refused.
"""

import argparse
import base64
import json
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import onnx
import torch
import torch.nn.functional as F
from torch import Tensor, nn

IDS, FIELDS, NUMBERS, DIM, ROWS = 6, 4, 2, 3, 8


class Shop(nn.Module):
    """Has the parts of all models. An export keeps those that its function uses."""

    def __init__(self, compute: Callable[[Shop, Tensor, Tensor], Any]) -> None:
        super().__init__()
        self.compute = compute
        self.user, self.item = nn.Embedding(IDS, DIM), nn.Embedding(IDS, DIM)
        self.wide, self.fields = nn.Embedding(IDS, 1), nn.Embedding(FIELDS * IDS, DIM)
        self.bottom, self.tower, self.out = nn.Linear(NUMBERS, DIM), nn.Linear(DIM, DIM), nn.Linear(DIM, 1)
        self.deep = nn.Sequential(nn.Linear(FIELDS * DIM + NUMBERS, 4), nn.ReLU(), nn.Linear(4, 1))
        self.top = nn.Linear(DIM + FIELDS * (FIELDS + 1) // 2, 1)
        self.bag = nn.EmbeddingBag(IDS, DIM)
        self.encoder = nn.TransformerEncoderLayer(DIM, 1, 4, batch_first=True)
        self.mean = nn.Parameter(torch.randn(1))
        self.offsets, self.pairs = torch.arange(FIELDS) * IDS, torch.triu_indices(FIELDS + 1, FIELDS + 1, 1)

    def forward(self, numbers: Tensor, ids: Tensor) -> Any:
        return self.compute(self, numbers, ids)


def wide_deep(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    deep = s.deep(torch.cat([s.item(ids).flatten(1), numbers.abs().log1p()], 1))
    return (s.wide(ids).sum(1) + deep + s.mean).squeeze(1).sigmoid()


def deep_fm(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    e = s.fields(ids + s.offsets)
    pairs = 0.5 * (e.sum(1) ** 2 - (e**2).sum(1)).sum(1, keepdim=True)
    return s.wide(ids).sum(1) + pairs + s.deep(torch.cat([e.view(-1, FIELDS * DIM), numbers], 1))


def dlrm(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    x = s.bottom(numbers).relu()
    t = torch.stack([x, s.user(ids[:, 0]), *(s.item(ids[:, i]) for i in range(1, FIELDS))], 1)
    z = torch.bmm(t, t.transpose(1, 2))
    return s.top(torch.cat([x, z[:, s.pairs[0], s.pairs[1]]], 1))


def factorisation(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    user, item = ids[:, 0], ids[:, 1]
    return (s.user(user) * s.item(item)).sum(-1) + s.wide(item).squeeze(-1) + s.mean + numbers[:, 0]


def towers(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    user, item = s.tower(s.user(ids[:, 0])) + s.bottom(numbers), s.item(ids[:, 1])
    first = (F.normalize(user) * F.normalize(item)).sum(1) / 0.2
    return first + F.cosine_similarity(user, s.item(ids[:, 2])) + torch.einsum("bd,bd->b", user, item)


def history(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    e, mask = s.item(ids), (ids != 0).unsqueeze(-1)
    mean = (s.tower(e) * mask.float()).sum(1) / mask.sum(1).clamp(min=1)
    most = e.masked_fill(~mask, -9.0).max(1).values
    plain = e.sum(1) / ((ids > 0).sum(1, keepdim=True) + 1)
    return s.out(mean + most + plain + e.mean(1) + s.bottom(numbers))


def experts(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    gate = s.bottom(numbers).softmax(-1)
    mixed = (gate.unsqueeze(-1) * s.item(ids[:, :DIM])).sum(1)
    return (s.out(F.elu(mixed)).sigmoid() * s.wide(ids[:, 3]).sigmoid()).clamp(0.01, 0.99)


def bag(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    return s.out(s.bag(ids) + s.bottom(numbers))


def attention(s: Shop, numbers: Tensor, ids: Tensor) -> Any:
    return s.out(s.encoder(s.item(ids), src_key_padding_mask=ids == 0)[:, 0] + s.bottom(numbers))


MODELS = [wide_deep, deep_fm, dlrm, factorisation, towers, history, experts]
REFUSED = [bag, attention]


def export(net: Shop, dynamo: bool, fixed: bool, path: Path) -> None:
    numbers, ids = torch.randn(ROWS, NUMBERS), torch.randint(IDS, (ROWS, FIELDS))
    ids[0], ids[1, :2] = 0, 0
    names = ["numbers", "ids"]
    more: dict[str, Any] = {"dynamo": dynamo, "input_names": names, "verbose": False, "external_data": False}
    if not fixed and dynamo:
        more["dynamic_shapes"] = [{0: torch.export.Dim.DYNAMIC} for _ in names]
    elif not fixed:
        more["dynamic_axes"] = {name: {0: "rows"} for name in names}
    count = 1 if fixed else 2
    torch.onnx.export(net, (numbers[:count], ids[:count]), path, **more)
    model = onnx.load(path)
    graph = model.graph
    del graph.value_info[:]  # notes make up most of a tiny file
    for part in [graph, *graph.node, *graph.input, *graph.output, *graph.initializer]:
        del part.metadata_props[:]
    onnx.save(model, path)
    columns = [{"Name": "numbers", "Width": NUMBERS}, {"Name": "ids", "At": NUMBERS, "Width": FIELDS, "IDs": True}]
    facts = {
        "Input": {"Shape": [NUMBERS + FIELDS], "Columns": columns},
        "Rows": base64.b64encode(torch.cat([numbers, ids], 1).numpy().astype("<f4").tobytes()).decode(),
        "Outputs": net(numbers, ids).ravel().tolist(),
    }
    path.with_suffix(".json").write_text(json.dumps(facts) + "\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("dir", type=Path)
    parser.add_argument("names", nargs="*")
    args = parser.parse_args()
    warnings.simplefilter("ignore")
    args.dir.mkdir(parents=True, exist_ok=True)
    for fixed in [False, True][: 1 + args.full]:
        for dynamo in [False, True]:
            for compute in MODELS + REFUSED * args.full:
                name = compute.__name__
                path = args.dir / f"{name}-{'dynamo' if dynamo else 'legacy'}{'-fixed' * fixed}.onnx"
                if not path.with_suffix(".json").exists() and name in (args.names or [name]):
                    torch.manual_seed(0)
                    export(Shop(compute).eval(), dynamo, fixed, path)


if __name__ == "__main__":
    main()
