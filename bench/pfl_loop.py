"""Runs the workload of strategy.py in pfl-research, and prints the seconds per round and the test accuracy."""

import gzip
import json
import os
import sys
import time

import numpy as np
import torch
from pfl.aggregate.simulate import SimulatedBackend
from pfl.algorithm.base import NNAlgorithmParams
from pfl.algorithm.federated_averaging import FederatedAveraging
from pfl.callback.base import TrainingProcessCallback
from pfl.data.federated_dataset import FederatedDataset
from pfl.data.sampling import get_user_sampler
from pfl.hyperparam.base import NNTrainHyperParams
from pfl.metrics import Metrics
from pfl.model.pytorch import PyTorchModel
from torch import nn


class Clock(TrainingProcessCallback):
    def __init__(self) -> None:
        self.times: list[float] = []

    def after_central_iteration(self, *args: object, **kwargs: object) -> tuple[bool, Metrics]:
        self.times.append(time.perf_counter())
        return False, Metrics()


def read(prefix: str) -> tuple[torch.Tensor, torch.Tensor]:
    with gzip.open(f"{prefix}-images-idx3-ubyte.gz") as images, gzip.open(f"{prefix}-labels-idx1-ubyte.gz") as labels:
        x, y = np.frombuffer(images.read(), np.uint8, offset=16), np.frombuffer(labels.read(), np.uint8, offset=8)
    return torch.tensor(x).reshape(-1, 784) / 255, torch.tensor(y).long()


def main(data: str, warm_up: int, rounds: int) -> None:
    np.random.seed(0)
    torch.manual_seed(0)
    net = nn.Sequential(nn.Linear(784, 200), nn.ReLU(), nn.Linear(200, 200), nn.ReLU(), nn.Linear(200, 10))
    for layer in net[::2]:  # choir's initialisation
        nn.init.xavier_uniform_(layer.weight)
        nn.init.zeros_(layer.bias)
    net.loss = lambda x, y: nn.functional.cross_entropy(net(x), y)
    net.metrics = lambda x, y: {}
    model = PyTorchModel(net, torch.optim.SGD, torch.optim.SGD(net.parameters(), lr=1))

    x, y = read(f"{data}/train")
    clients = {i: [x[rows], y[rows]] for i, rows in enumerate(torch.randperm(len(x)).chunk(100))}
    federation = FederatedDataset.from_slices(clients, get_user_sampler("random", list(clients)))
    clock, total = Clock(), warm_up + rounds
    FederatedAveraging().run(
        NNAlgorithmParams(total, evaluation_frequency=total, train_cohort_size=10, val_cohort_size=None),
        SimulatedBackend(federation, None),
        model,
        NNTrainHyperParams(local_num_epochs=1, local_learning_rate=0.05, local_batch_size=10),
        callbacks=[clock],
        send_metrics_to_platform=False,
    )
    if os.environ.get("RANK", "0") == "0":
        x, y = read(f"{data}/t10k")
        accuracy = (net(x).argmax(1) == y).float().mean().item()
        print(json.dumps([(clock.times[-1] - clock.times[warm_up - 1]) / rounds, accuracy]))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
