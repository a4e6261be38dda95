"""Measures a whole job that learns, from its submission until a client has the last model."""

import subprocess

from builtin_system import BuiltIn
from meter import Meter
from processes import read
from system import PORT, System

ROUNDS = 15


def measure(system: System) -> dict[str, float]:
    """Returns the job's seconds and MB, and the accuracy of the last model as a client received it."""
    system.deploy(ROUNDS + 1)  # the extra round delivers the last model
    if system.case.megabits:
        limit_link(system.case.megabits)
    meter = Meter()
    before = meter.totals()
    system.submit()
    if isinstance(system, BuiltIn):
        meter.sample()  # finds the nodes' sockets
        system.await_end()
        after = meter.totals()
        seconds = after.time - before.time
        accuracy = system.accuracy(ROUNDS)
    else:
        meter.await_model(system.trainings, ROUNDS)
        after = meter.totals()
        system.trainings.check(system.clients, ROUNDS)
        system.expect("the last accuracy", lambda: read("accuracies").count("\n") > ROUNDS)
        seconds = system.trainings.arrived[ROUNDS] - before.time
        accuracy = float(read("accuracies").split()[ROUNDS])
    return {
        "job": seconds,
        "accuracy": accuracy,
        "cpu": after.cpu - before.cpu,
        "wire": (after.wire - before.wire) / 1e6,
        "other": after.other_cores(before),
    }


def limit_link(megabits: int) -> None:
    """Sends all traffic to and from the server's port through one token bucket.

    The htb class only selects that traffic. NVFlare relays each model among the processes of one
    machine, which a real link would not slow down.
    """
    commands = [
        "qdisc add dev lo root handle 1: htb",
        "class add dev lo parent 1: classid 1:1 htb rate 100gbit burst 1m cburst 1m quantum 65536",
        f"qdisc add dev lo parent 1:1 tbf rate {megabits}mbit burst 128k latency 400ms",
    ]
    for priority, (protocol, header) in enumerate((("ip", "ip"), ("ipv6", "ip6")), 1):
        for end in "sport", "dport":
            commands.append(
                f"filter add dev lo parent 1: prio {priority} protocol {protocol} "
                f"u32 match {header} {end} {PORT} 0xffff flowid 1:1"
            )
    if subprocess.run(["tc", "-batch", "-"], input="\n".join(commands), text=True).returncode:
        raise RuntimeError("tc cannot limit the link; the kernel needs htb, tbf and u32")
