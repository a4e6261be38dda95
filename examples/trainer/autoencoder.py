"""An autoencoder without labels: it compresses 20 correlated sensor readings to 3 numbers."""

from typing import Any

import choir
import numpy as np

rng = np.random.default_rng(0)  # every process makes the same examples
x = rng.normal(size=(2000, 3)) @ rng.normal(0, 0.5, (3, 20)) + rng.normal(0, 0.1, (2000, 20))


@choir.trainer
def train(model: Any, rows: Any, task: choir.Task) -> None:
    rate = task.learning_rate * (1 - (task.round - 1) / task.rounds)  # falls linearly over the run
    for _ in range(task.epochs):
        order = np.random.permutation(task.indices)  # choir seeds NumPy for each node and round
        for batch in np.split(x[order], range(task.batch, len(order), task.batch)):
            codes = batch @ model["encoder"]
            errors = 2 * (codes @ model["decoder"] - batch) / batch.size
            model["encoder"] -= rate * batch.T @ errors @ model["decoder"].T
            model["decoder"] -= rate * codes.T @ errors


@choir.evaluator
def evaluate(model: Any, task: choir.Task) -> tuple[int, None, float]:
    test = x[task.test_indices]
    return len(test), None, np.mean((test @ model["encoder"] @ model["decoder"] - test) ** 2)


choir.serve({"encoder": rng.normal(0, 0.1, (20, 3)).astype("f4"), "decoder": rng.normal(0, 0.1, (3, 20)).astype("f4")})
