"""What every client does, in all systems. The trial passes its settings in the environment."""

import os
import time
from pathlib import Path

import numpy as np

STEP = 1 / 64  # what a round adds to the first weight, which thus counts the rounds


def first() -> np.ndarray:
    """Returns random weights, so that nothing compresses."""
    size = int(os.environ["PARAMETERS"])
    weights = np.random.default_rng(0).standard_normal(size, dtype=np.float32)
    weights[0] = 0
    return weights


def train(weights: np.ndarray, model: int | None = None) -> np.ndarray:
    """Logs which model arrived, and returns it plus a constant. A rounded model needs its number."""
    trial, client = Path(os.environ["TRIAL"]), os.environ["ROLE"]
    if model is None:
        model = round(float(weights[0]) / STEP)
    with (trial / "trainings").open("a") as log:
        log.write(f"{client} {model} {time.monotonic()}\n")
    while model == 1 and (trial / "hold").exists():
        time.sleep(0.05)
    # Each client has its own constant, because Flower uploads equal replies only once.
    trained = weights + np.float32(STEP + int(client[1:]) / 1000)
    trained[0] = weights[0] + STEP
    return trained
