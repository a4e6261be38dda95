"""Measures the rounds of a running job."""

import statistics
import time

from meter import Meter
from system import System

# The first round warms up. After it, at least so many rounds and seconds count.
ROUNDS, SECONDS = 3, 8
ENDLESS = 5000  # the job's rounds, so that its end is never measured


def measure(system: System) -> dict[str, float]:
    """Returns seconds and MB. round is a median; cpu and wire are means of a round."""
    system.deploy(ENDLESS)
    meter, trainings = Meter(), system.trainings
    submitted = time.monotonic()
    system.submit()
    meter.await_model(trainings, 1)
    before, first = meter.totals(), trainings.newest()
    last = first
    while last - first < ROUNDS or time.monotonic() - before.time < SECONDS:
        meter.await_model(trainings, last + 1)
        last = trainings.newest()
    after, last = meter.totals(), trainings.newest()

    trainings.check(system.clients, last)
    arrived, rounds = trainings.arrived, last - first
    return {
        "round": statistics.median(arrived[n + 1] - arrived[n] for n in range(first, last)),
        "cpu": (after.cpu - before.cpu) / rounds,
        "wire": (after.wire - before.wire) / rounds / 1e6,
        "server": meter.peak["server"],
        "client": meter.peak["n1"],
        "start": arrived[0] - submitted,
        "rounds": rounds,
        "other": after.other_cores(before),
    }
