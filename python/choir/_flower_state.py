"""Saves a Flower strategy's attributes in checkpoints, and restores them in a new process."""

import io
import pickle
import threading
from collections.abc import Callable
from types import FunctionType, ModuleType
from typing import Any

LOCKS = (type(threading.Lock()), type(threading.RLock()))


def is_strategy(value: Any) -> bool:
    """Reports whether a value is a strategy of either of Flower's APIs."""
    return hasattr(type(value), "aggregate_fit") or hasattr(type(value), "aggregate_train")


def pickled(value: Any, reference: Callable[[Any], Any]) -> bytes:
    """Pickles a value. A part for which `reference` returns a key is stored as that key."""

    class Pickler(pickle.Pickler):
        def persistent_id(self, part: Any) -> Any:
            return reference(part)

    file = io.BytesIO()
    Pickler(file, pickle.HIGHEST_PROTOCOL).dump(value)
    return file.getvalue()


class Attributes:
    """The attributes of a strategy, and of the strategies that it wraps. Unpickling yields the bytes for `restore`.

    pickle cannot store lambdas, local classes, open files or locks. A resumed script creates them again, so those
    that the strategy holds from the beginning are stored as references. So are the strategies themselves, because
    the script's functions may refer to them.
    """

    def __init__(self, strategy: Any) -> None:
        self.strategies: list[Any] = []
        self.shared: dict[str, Any] = {}  # the adapter's objects that a strategy may hold or change
        self.parts: dict[tuple[int, str], Any] = {}
        self.keys: dict[int, tuple[int, str]] = {}  # by the id of a part
        self.discover(strategy)
        self.check(self.discover)

    def discover(self, part: Any) -> tuple[int, str] | None:
        if id(part) not in self.keys and self.is_recreated(part):
            key = len(self.parts), getattr(part, "__qualname__", type(part).__qualname__)
            self.parts[key], self.keys[id(part)] = part, key
            if is_strategy(part):
                self.strategies.append(part)
        return self.reference(part)

    def is_recreated(self, part: Any) -> bool:
        if isinstance(part, (FunctionType, type)):
            return "<" in part.__qualname__  # <lambda> or <locals>
        if isinstance(part, LOCKS):  # a deeper lock may belong to a thread, which a copy would lack
            return any(part is value for strategy in self.strategies for value in vars(strategy).values())
        return isinstance(part, (ModuleType, io.TextIOWrapper, io.BufferedWriter)) or is_strategy(part)

    def reference(self, part: Any) -> tuple[int, str] | None:
        return self.keys.get(id(part))

    def check(self, reference: Callable[[Any], Any]) -> None:
        """Raises an error that names the first attribute that cannot be saved."""
        for strategy in self.strategies:  # discover extends the list
            for name, value in vars(strategy).items():
                try:
                    pickled(value, reference)
                except Exception as error:
                    raise ValueError(f"{type(strategy).__name__}.{name} cannot be saved in a checkpoint ({error}); "
                                     "if it does not affect training, keep it in a global variable") from None

    def __reduce__(self) -> tuple[Any, ...]:
        state = self.shared, [(strategy, vars(strategy)) for strategy in self.strategies]
        try:
            return bytes, (pickled(state, self.reference),)
        except Exception:
            self.check(self.reference)
            raise

    def restore(self, saved: bytes) -> None:
        parts = self.parts

        class Unpickler(pickle.Unpickler):
            def persistent_load(self, key: Any) -> Any:
                if key not in parts:
                    raise ValueError(f"the checkpoint refers to {key[1]}, which this strategy lacks; start a new run")
                return parts[key]

        self.shared, strategies = Unpickler(io.BytesIO(saved)).load()
        for strategy, attributes in strategies:
            strategy.__dict__ = attributes
