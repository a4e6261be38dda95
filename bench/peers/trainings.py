"""Follows the log that apps/work.py writes. It times the rounds of all systems in the same way."""

from collections import defaultdict
from pathlib import Path


class Trainings:
    """A model's number is the count of rounds that made it. The first model is 0."""

    def __init__(self, path: Path) -> None:
        path.touch()
        self.path, self.offset = path, 0
        self.arrived: dict[int, float] = {}  # when each model first reached a client's training
        self.models: dict[str, list[int]] = defaultdict(list)  # what each client trained on

    def newest(self) -> int:
        """Reads on, and returns the newest model that a client has seen, or -1."""
        with self.path.open() as file:
            file.seek(self.offset)
            text = file.read()
        text = text[: text.rfind("\n") + 1]
        self.offset += len(text)
        for client, model, when in map(str.split, text.splitlines()):
            self.models[client].append(int(model))
            self.arrived.setdefault(int(model), float(when))
        return max(self.arrived, default=-1)

    def check(self, clients: list[str], rounds: int) -> None:
        """Raises unless every client has trained once in each of the first rounds."""
        for client in clients:
            if self.models[client][:rounds] != list(range(rounds)):
                raise RuntimeError(f"{client} missed or repeated a round: {self.models[client]}")

    def repeated(self) -> int:
        self.newest()
        return sum(len(models) - len(set(models)) for models in self.models.values())
