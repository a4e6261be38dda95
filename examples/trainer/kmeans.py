"""k-means. The tensors hold each cluster's sum and count, divided by the node's number of examples.

FedAvg weights the nodes by that number, so each round is one step of Lloyd's algorithm on all examples.
"""

from typing import Any

import choir
import numpy as np

K = 4
rng = np.random.default_rng(2)  # every process makes the same examples
x = rng.normal(size=(K, 8))[rng.integers(K, size=2000)] + rng.normal(0, 0.3, (2000, 8))


def distances(model: Any, points: Any) -> Any:
    """Returns the squared distance from each point to each centre. An empty cluster restarts near 0."""
    centres = model["sums"] / np.maximum(model["counts"], 1e-3)[:, None]
    return ((points[:, None] - centres) ** 2).sum(axis=2)


@choir.trainer
def train(model: Any, rows: Any, task: choir.Task) -> None:
    points = x[task.indices]
    members = np.eye(K)[distances(model, points).argmin(axis=1)]
    model["sums"] = members.T @ points / len(points)
    model["counts"] = members.mean(axis=0)


@choir.evaluator
def evaluate(model: Any, task: choir.Task) -> tuple[int, None, float]:
    nearest = distances(model, x[task.test_indices]).min(axis=1)
    return len(nearest), None, nearest.mean()


choir.serve({"sums": rng.normal(0, 0.1, (K, 8)).astype("f4"), "counts": np.full(K, 1 / K, "f4")})
