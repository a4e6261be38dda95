"""The cases, their goals, and the words that choose among them."""

import os
import re
from dataclasses import dataclass, replace
from pathlib import Path

IMAGES = Path(os.environ.get("CHOIR_DATA", ""), "fashion-mnist").resolve()

SYSTEMS = ("choir", "flower", "flower-apart", "flower-old", "nvflare")

WORDS = """Words choose cases and systems. Without a word of one kind, all of that kind run.

cases:
  job, job100, job20
                  a whole job on Fashion-MNIST: without a limit, and on a shared link of 100 and
                  20 Mbit/s. It needs $CHOIR_DATA/fashion-mnist.
  builtin         the same job without a limit, in which choir's nodes train without Python
  masked          the same job with secure aggregation: choir's masks, and Flower's SecAgg+
  jobs            all five
  1m, 25m, 10k    rounds of 10, 3 and 10 clients with so many parameters; speed means all three
  job-default, 1m-default, ...
                  a limited or unlimited job, or rounds, with choir's default masks and codec, against
                  peers without them; defaults means all six
  server, client  kill -9 in the middle of a round; faults means both
  4x50000         rounds of 4 clients with 50,000 parameters, without a goal

systems:
  choir           one coordinator, and nodes with a NumPy trainer
  flower          SuperLink and SuperNodes
  flower-apart    the same with a ServerApp that outlives the SuperLink; only in the case server
  flower-old      the deprecated start_server: no jobs, stored state or client authentication
  nvflare         provisioned server and clients
  fastest         choir, and the peers that decide each case's goals
"""


@dataclass(frozen=True)
class Case:
    name: str
    clients: int
    parameters: int
    victim: str = ""  # the role that is killed; a case without one measures rounds
    learns: bool = False  # the clients train a network, and the whole job is timed
    built_in: bool = False  # choir's nodes train by themselves, and the peers run the NumPy trainer
    masked: bool = False  # the server sees only the sum of the updates
    default: bool = False  # only choir masks and compresses its updates
    megabits: int = 0  # per second, of the link that all clients share; 0 means no limit
    time_goal: float | None = None  # the most that our round or job may be of the fastest peer's
    memory_goal: float | None = None  # the same for the server's peak memory
    fastest: tuple[str, ...] = ("flower-old", "nvflare")
    peers: tuple[str, ...] = ("flower", "flower-old", "nvflare")  # those that can run the case

    @property
    def group(self) -> str:
        if self.default:
            return "defaults"
        return "jobs" if self.learns else "faults" if self.victim else "speed"


PLAIN = (
    Case("job", 5, 199_210, learns=True, time_goal=1.0),
    Case("job100", 5, 199_210, learns=True, megabits=100, time_goal=0.55),
    Case("job20", 5, 199_210, learns=True, megabits=20, time_goal=0.18),
    Case("builtin", 5, 199_210, learns=True, built_in=True, time_goal=0.5, fastest=("flower-old",)),
    Case("masked", 5, 199_210, learns=True, masked=True, time_goal=0.5, fastest=("flower",), peers=("flower",)),
    Case("1m", 10, 1_000_000, time_goal=0.5, memory_goal=0.34),
    Case("25m", 3, 25_000_000, time_goal=0.33, memory_goal=0.21),
    Case("10k", 10, 10_000, time_goal=1.2, fastest=("flower-old",)),
    Case("server", 3, 10_000, victim="server", peers=SYSTEMS[1:]),
    Case("client", 3, 10_000, victim="n3"),
)
DEFAULT_GOALS = {"job": None, "job100": None, "job20": None, "1m": 0.7, "25m": 0.33, "10k": 2.5}
CASES = PLAIN + tuple(
    replace(c, name=f"{c.name}-default", default=True, time_goal=DEFAULT_GOALS[c.name], memory_goal=None)
    for c in PLAIN
    if c.name in DEFAULT_GOALS
)


def cases_of(word: str) -> list[Case]:
    size = re.fullmatch(r"([2-9]|[1-9]\d+)x([2-9]|[1-9]\d+)", word)
    if size:
        return [Case(word, int(size[1]), int(size[2]))]
    return [c for c in CASES if word in (c.name, c.group)]


def choose(words: list[str]) -> dict[Case, list[str]]:
    """Returns the systems to run in each case."""
    named = {word for word in words if word in (*SYSTEMS, "fastest")}
    cases: list[Case] = []
    for word in words:
        if word not in named and not cases_of(word):
            raise ValueError(f"{word} is no case and no system")
        cases += cases_of(word)
    chosen = {}
    for case in cases or CASES:
        wanted = set(named or SYSTEMS)
        if "fastest" in named:
            wanted |= {"choir", *case.fastest}
        wanted &= {"choir", *case.peers}
        if wanted:
            chosen[case] = [system for system in SYSTEMS if system in wanted]
    if not chosen:
        raise ValueError("these systems cannot run these cases")
    if any(case.learns for case in chosen) and not IMAGES.is_dir():
        raise ValueError(f"{IMAGES} is missing; set CHOIR_DATA, or choose the cases speed and faults")
    return chosen
