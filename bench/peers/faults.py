"""Kills the server or a client in round 2 of 3, and watches the job."""

import time
from pathlib import Path

from processes import kill, until
from system import FINISHED, System

DOWNTIME = 5  # seconds until the server starts again


def observe(system: System, victim: str, patience: float) -> dict[str, object]:
    trainings = system.trainings

    def all_train_again() -> bool:
        trainings.newest()
        return all(1 in trainings.models[client] for client in system.clients)

    hold = Path("hold")  # keeps the clients inside of their second training
    hold.touch()
    system.deploy(3)
    system.submit()
    system.expect("the second round", all_train_again)
    killed = time.monotonic()
    kill(victim)
    hold.unlink()
    if victim == "server":
        time.sleep(DOWNTIME)
        system.restart(victim)

    delay = None
    if until(lambda: trainings.newest() >= 2, killed + patience - time.monotonic()):
        delay = trainings.arrived[2] - killed
        until(lambda: system.state() == FINISHED, patience, step=2)
    state = system.state()
    return {
        "delay": delay,
        "repeated": trainings.repeated(),
        "state": state,
        "finished": state == FINISHED,
    }
