"""Makes the files of this folder: small trained models, rows, requests and onnxruntime's answers.

It needs torch, onnx, onnxruntime, scikit-learn and skl2onnx. Run it in this folder.
"""

import csv
import json

import numpy as np
import onnxruntime
import skl2onnx
import torch
from sklearn.ensemble import RandomForestClassifier
from torch import nn

rng = np.random.default_rng(1)
torch.manual_seed(1)
ROWS, ASKED = 300, 8
DEVICES, PLANS = ["phone", "tablet", "desk"], ["none", "basic", "gold"]


class Normalised(nn.Module):
    def __init__(self, x: np.ndarray, *layers: nn.Module) -> None:
        super().__init__()
        self.register_buffer("mean", torch.tensor(x.mean(0)))
        self.register_buffer("std", torch.tensor(x.std(0)))
        self.body = nn.Sequential(*layers)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return self.body((x - self.mean) / self.std)


class Pixels(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.conv, self.fc = nn.Conv2d(3, 4, 3, padding=1), nn.Linear(4 * 2 * 3, 3)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return self.fc(torch.max_pool2d(torch.relu(self.conv(x / 255 - 0.5)), 2).flatten(1))


def train(net: nn.Module, x: np.ndarray, y: np.ndarray, loss: nn.Module) -> nn.Module:
    optimiser = torch.optim.Adam(net.parameters(), 0.02)
    for _ in range(300):
        optimiser.zero_grad()
        loss(net(torch.tensor(x)), torch.tensor(y)).backward()
        optimiser.step()
    return net.eval()


def export(net: nn.Module, x: np.ndarray, name: str) -> None:
    torch.onnx.export(net, torch.tensor(x[:2]), name + ".onnx", dynamo=False, input_names=["x"],
                      dynamic_axes={"x": {0: "rows"}})


def run(name: str, x: np.ndarray) -> list:
    return onnxruntime.InferenceSession(name + ".onnx").run(None, {"x": x[:ASKED]})


def save(name: str, value: object) -> None:
    with open(name + ".json", "w") as f:
        print(json.dumps(value), file=f)


def write(name: str, columns: dict[str, list]) -> None:
    with open(name + ".csv", "w", newline="") as f:
        rows = list(zip(*columns.values(), strict=False))[:ROWS]
        csv.writer(f, lineterminator="\n").writerows([list(columns), *rows])


def request(columns: dict[str, list]) -> dict[str, list]:
    types = {float: "FP64", str: "BYTES", bool: "BOOL", int: "FP64"}
    return {"inputs": [{"name": name, "shape": [ASKED], "datatype": types[type(v[0])],
                        "data": v[:ASKED]} for name, v in columns.items()]}


# A table. The price is large and says nothing, so a model without its normalisation guesses.
n = 3000
price, share = rng.integers(100, 9000, n), rng.random(n).round(2)
device, member = rng.integers(0, 3, n), rng.random(n) < 0.4
x = np.stack([price, share, device, member], 1).astype(np.float32)
score = 6 * (share - 0.5) + 2 * member + (device == 1) - 1
bought = score + rng.normal(0, 0.5, n) > 0
plan = np.digitize(score, [-1, 1])
spend = np.exp(3 + score / 2).round(1)
columns = {"price": price.tolist(), "share": share.tolist(),
           "device": [DEVICES[d] for d in device], "member": member.tolist()}
write("visits", columns | {"bought": bought.tolist(), "plan": [PLANS[p] for p in plan],
                           "spend": spend.tolist()})
save("visits", request(columns))

net = train(Normalised(x, nn.Linear(4, 16), nn.ReLU(), nn.Linear(16, 2)), x, bought.astype(np.int64),
            nn.CrossEntropyLoss())
export(nn.Sequential(net, nn.Softmax(1)), x, "bought")
export(net.body, x, "forgot")
save("bought", run("bought", x)[0][:, 1].tolist())

last = nn.Linear(16, 1)
net = train(Normalised(x, nn.Linear(4, 16), nn.ReLU(), last), x,
            (spend / 30).astype(np.float32)[:, None], nn.MSELoss())
last.weight.data *= 30
last.bias.data *= 30
export(net, x, "spend")
save("spend", run("spend", x)[0].ravel().clip(0, 1000).tolist())

# scikit-learn sorts its classes, and the schema does not
forest = RandomForestClassifier(5, max_depth=4, random_state=1).fit(x, [PLANS[p] for p in plan])
graph = skl2onnx.convert_sklearn(
    forest, initial_types=[("x", skl2onnx.common.data_types.FloatTensorType([None, 4]))])
with open("plan.onnx", "wb") as f:
    f.write(graph.SerializeToString())
save("plan", [row[p] for row in run("plan", x)[1] for p in PLANS])

# Images of 4 x 6 pixels, in which one colour is a little stronger
colour = rng.integers(0, 3, n)
images = rng.integers(0, 200, (n, 4, 6, 3)) + 55 * np.eye(3, dtype=int)[colour][:, None, None]
x = images.transpose(0, 3, 1, 2).astype(np.float32)
export(train(Pixels(), x, colour, nn.CrossEntropyLoss(label_smoothing=0.2)), x, "colour")
columns = {f"p{i}": p.tolist() for i, p in enumerate(images.reshape(n, -1)[:40].T)}
write("tiles", columns | {"colour": [["red", "green", "blue"][c] for c in colour]})
save("tiles", request(columns))
save("colour", torch.tensor(run("colour", x)[0]).softmax(1).ravel().tolist())
