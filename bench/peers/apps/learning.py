"""Replaces work.py in whole jobs: each client trains McMahan's 2NN on its own Fashion-MNIST images."""

import functools
import gzip
import os
import time
import zlib
from pathlib import Path

import numpy as np

SHAPES = [(784, 200), (200,), (200, 200), (200,), (200, 10), (10,)]
ROWS, TEST_ROWS, BATCH, LEARNING_RATE = 3000, 5000, 30, 0.05


def first() -> np.ndarray:
    """Returns He-initialised weights and zero biases, as one vector."""
    rng = np.random.default_rng(0)
    tensors = [rng.standard_normal(s) * (2 / s[0]) ** 0.5 * (len(s) - 1) for s in SHAPES]
    return np.concatenate([tensor.ravel() for tensor in tensors]).astype(np.float32)


def train(weights: np.ndarray) -> np.ndarray:
    """Logs which model arrived, and returns it after an epoch of SGD. n1 also logs its accuracy."""
    trial, client = Path(os.environ["TRIAL"]), os.environ["ROLE"]
    # A model's number is how many other models the client has seen. Flower starts a process for
    # each training, so their checksums are kept in a file.
    with (trial / f"{client}.models").open("a+") as seen:
        seen.write(f"{zlib.crc32(weights.tobytes())}\n")
        seen.seek(0)
        number = len(set(seen)) - 1
    with (trial / "trainings").open("a") as log:
        log.write(f"{client} {number} {time.monotonic()}\n")

    weights = np.array(weights)
    ends = np.cumsum([np.prod(shape) for shape in SHAPES])
    tensors = [part.reshape(SHAPES[i]) for i, part in enumerate(np.split(weights, ends[:-1]))]
    if client == "n1":
        x, y = images("t10k", 0, TEST_ROWS)
        with (trial / "accuracies").open("a") as log:
            log.write(f"{(forward(tensors, x)[1].argmax(1) == y).mean()}\n")
    x, y = images("train", ROWS * (int(client[1:]) - 1), ROWS)
    for at in range(0, ROWS, BATCH):
        step(tensors, x[at : at + BATCH], y[at : at + BATCH])
    return weights


@functools.cache
def images(part: str, start: int, count: int) -> tuple[np.ndarray, np.ndarray]:
    def load(kind: str, header: int, size: int) -> np.ndarray:
        with gzip.open(f"{os.environ['IMAGES']}/{part}-{kind}-ubyte.gz") as file:
            file.seek(header + start * size)
            return np.frombuffer(file.read(count * size), np.uint8)

    pixels = load("images-idx3", 16, 784).reshape(count, 784)
    return pixels / np.float32(255), load("labels-idx1", 8, 1)


def forward(tensors: list[np.ndarray], x: np.ndarray) -> tuple[list[np.ndarray], np.ndarray]:
    """Returns each layer's input, and the logits."""
    inputs = [x]
    for i in 0, 2:
        inputs.append(np.maximum(inputs[-1] @ tensors[i] + tensors[i + 1], 0))
    return inputs, inputs[-1] @ tensors[4] + tensors[5]


def step(tensors: list[np.ndarray], x: np.ndarray, y: np.ndarray) -> None:
    inputs, logits = forward(tensors, x)
    error = np.exp(logits - logits.max(1, keepdims=True))
    error /= error.sum(1, keepdims=True)
    error[np.arange(BATCH), y] -= 1
    error *= LEARNING_RATE / BATCH
    for layer in 2, 1, 0:
        weight, bias = tensors[2 * layer : 2 * layer + 2]
        below = error @ weight.T * (inputs[layer] > 0) if layer else error
        weight -= inputs[layer].T @ error
        bias -= error.sum(0)
        error = below
