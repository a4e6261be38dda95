"""Measures the rounds of a running job."""

from __future__ import annotations

import statistics
import time

from meter import Meter
from system import LIMIT, System

# The first round warms up. After it, at least so many rounds and seconds count.
ROUNDS, SECONDS = 3, 8
ENDLESS = 5000  # the job's rounds, so that its end is never measured


def measure(system: System) -> dict[str, float]:
    """Returns seconds and MB. round is a median; cpu and wire are means of a round."""
    system.deploy(ENDLESS)
    meter, trainings = Meter(), system.trainings

    def await_model(number: int) -> None:
        deadline = time.monotonic() + LIMIT
        while trainings.newest() < number:
            if time.monotonic() > deadline:
                raise RuntimeError(f"no client got model {number} within {LIMIT} s")
            meter.sample()
            time.sleep(0.05)

    submitted = time.monotonic()
    system.submit()
    await_model(1)
    before, first = meter.totals(), trainings.newest()
    last = first
    while last - first < ROUNDS or time.monotonic() - before.time < SECONDS:
        await_model(last + 1)
        last = trainings.newest()
    after, last = meter.totals(), trainings.newest()

    for client in system.clients:
        if trainings.models[client][:last] != list(range(last)):
            raise RuntimeError(f"{client} missed or repeated a round: {trainings.models[client]}")
    arrived, rounds = trainings.arrived, last - first
    return {
        "round": statistics.median(arrived[n + 1] - arrived[n] for n in range(first, last)),
        "cpu": (after.cpu - before.cpu) / rounds,
        "wire": (after.wire - before.wire) / rounds / 1e6,
        "server": meter.peak["server"],
        "client": meter.peak["n1"],
        "start": arrived[0] - submitted,
        "rounds": rounds,
        "other": max(0, after.other - before.other) / (after.time - before.time),
    }
