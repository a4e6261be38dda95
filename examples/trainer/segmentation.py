"""Segmentation: one 5 × 5 filter marks the pixels of a shape in a noisy image."""

from pathlib import Path
from typing import Any

import choir
import numpy as np

FILE = Path(__file__).with_suffix(".npz")
if not FILE.exists():  # makes 600 images of discs, squares and diamonds, with their masks
    rng = np.random.default_rng(0)
    shape = rng.integers(3, size=600)
    offsets = np.abs(np.mgrid[:16, :16] - rng.uniform(4, 12, (600, 2, 1, 1)))
    distances = [np.linalg.norm(offsets, norm, axis=1) for norm in (2, np.inf, 1)]
    inside = np.choose(shape[:, None, None], distances) < 4
    np.savez(FILE, x=(inside + rng.normal(-0.5, 0.5, inside.shape)).astype("f4"), y=inside, shape=shape)

data = np.load(FILE)
padded = np.pad(data["x"], [(0, 0), (2, 2), (2, 2)])
patches = np.lib.stride_tricks.sliding_window_view(padded, (5, 5), axis=(1, 2))
masks = data["y"]


def logits(model: Any, indices: Any) -> Any:
    return np.tensordot(patches[indices], model["filter"]) + model["bias"]


@choir.trainer
def train(model: Any, rows: Any, task: choir.Task) -> None:
    for _ in range(task.epochs):
        order = np.random.permutation(task.indices)  # choir seeds NumPy for each node and round
        for batch in np.split(order, range(task.batch, len(order), task.batch)):
            errors = (1 + np.tanh(logits(model, batch) / 2)) / 2 - masks[batch]
            model["filter"] -= task.learning_rate * np.tensordot(errors, patches[batch], 3) / errors.size
            model["bias"] -= task.learning_rate * errors.mean()


@choir.evaluator
def evaluate(model: Any, task: choir.Task) -> tuple[int, None, float]:
    z = logits(model, task.test_indices)
    truth = masks[task.test_indices]
    task.metrics["dice"] = 2 * (truth & (z > 0)).sum() / (truth.sum() + (z > 0).sum())
    return len(z), None, np.mean(np.logaddexp(0, z) - truth * z)


choir.serve({"filter": np.zeros((5, 5), "f4"), "bias": np.zeros(1, "f4")})
