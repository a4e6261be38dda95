"""The server side of a simulation: choir.serve_strategy. See docs/how-to/strategy.md."""

import functools
import json
import math
import operator
import os
import pickle
import random
import socket
import sys
import threading
import traceback
import warnings
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import numpy as np

from . import _end_with, _File, _hello, _Wire

Arrays = dict[str, Any]
Request = dict[str, Any]


class Server:
    """What a strategy knows about the run. It may modify state and metrics."""

    # A misplaced attribute would silently be missing from checkpoints.
    __slots__ = ("round", "settings", "state", "metrics", "rng", "clients", "examples", "available", "sampled",
                 "trainers", "fixed", "_order")

    def __init__(self, settings: dict[str, Any], examples: list[int]) -> None:
        self.round = 0
        self.settings = settings
        self.state: dict[Any, Any] = {}
        self.metrics: dict[str, Any] = {}
        self.rng = np.random.default_rng(0)
        self.clients = len(examples)
        self.examples = examples
        self.available = list(range(self.clients))
        self.sampled: list[int] = []
        self.trainers = False
        self.fixed: Arrays = {}
        self._order: list[str] = []  # the names of all tensors, in the model's own order


class Update:
    """One client's result in a round. A strategy may keep or modify its arrays."""

    def __init__(self, client: int, weight: int, metrics: dict[str, float], delta: Arrays, start: Arrays) -> None:
        self.client, self.weight, self.metrics = client, weight, metrics
        self._delta, self._start = delta, start

    @functools.cached_property
    def delta(self) -> Arrays:
        """The client's change to the model."""
        self._delta = {name: np.array(values) for name, values in self._delta.items()}
        return self._delta

    @functools.cached_property
    def model(self) -> Arrays:
        """The round's model plus delta."""
        delta = vars(self).get("delta", self._delta)
        return {name: np.asarray(values + delta[name]) for name, values in self._start.items()}

    def _detach(self) -> None:
        """Copies the delta out of the shared file, which the next round overwrites."""
        self._delta = self.delta

    def __getstate__(self) -> dict[str, Any]:  # also used by copy.copy
        self._detach()
        return vars(self)


Aggregate = Callable[[Arrays, list[Update], Server], Mapping[str, Any]]
Select = Callable[[Arrays, Server], Iterable[int]]
Start = Callable[[Arrays, Server], Mapping[str, Any] | None]


def serve_strategy(aggregate: Aggregate | object, *, select: Select | None = None, start: Start | None = None,
                   **flower: Any) -> None:
    """Serves choir simulate until the run ends.

    aggregate(model, updates, server) returns the next model. A Flower strategy can take its place.
    select(model, server) returns the round's clients, or a dict with the settings of each.
    start(model, server) is called once before round 1, and may return another initial model.
    A strategy of flwr.serverapp also takes initial_arrays, train_config and evaluate_fn.
    """
    is_class = isinstance(getattr(aggregate, "func", aggregate), type)  # also within functools.partial
    if callable(aggregate) and not is_class and not flower:
        service = _Service(aggregate, select, start)
    elif "flwr" in sys.modules and select is None and start is None:
        from ._flower_strategy import adapt
        service = _Service(*adapt(aggregate, **flower))
    else:
        raise TypeError("serve_strategy takes a function aggregate(model, updates, server), "
                        "with only select and start as options, or a Flower strategy without those two")
    if "CHOIR_FD" not in os.environ:
        sys.exit("choir simulate starts this script; add it to an experiment file:\n"
                 f"  strategy: {{name: external, command: [python3, {sys.argv[0]}]}}")
    connection = socket.socket(fileno=int(os.environ["CHOIR_FD"]))
    connection.setblocking(True)
    threading.Thread(target=_end_with, args=[connection], daemon=True).start()
    wire = _Wire(connection)
    while True:
        request, body = wire.receive()
        try:
            if request["do"] == "hello":
                wire.send(_hello(request))
            else:
                wire.send({}, service.handle(request, body))
        except Exception as error:
            traceback.print_exc()
            wire.send({"error": f"{type(error).__name__}: {error}"[:500]})


class _Layout:
    """Converts between named arrays and the flat float32 vectors of the protocol."""

    def __init__(self, shapes: Iterable[tuple[str, list[int]]], order: list[str]) -> None:
        self._parts, self._size = {}, 0
        for name, shape in shapes:
            self._parts[name] = slice(self._size, self._size + math.prod(shape)), tuple(shape)
            self._size += math.prod(shape)
        self._parts = {name: self._parts[name] for name in [*order, *self._parts] if name in self._parts}

    def views(self, body: Any) -> Arrays:
        vector = np.frombuffer(body, np.float32)
        return {name: vector[span].reshape(shape) for name, (span, shape) in self._parts.items()}

    def encode(self, model: object) -> bytearray:
        if not isinstance(model, Mapping):
            raise TypeError(f"the strategy returned {type(model).__name__}; expected a dict of arrays by name")
        for name in model:
            if name not in self._parts:
                raise ValueError(f"the strategy returned tensor {name!r}, which the model does not have")
        body = bytearray(4 * self._size)
        for name, view in self.views(body).items():
            if name not in model:
                raise ValueError(f"the strategy returned no tensor {name}")
            values = model[name]
            values = np.asarray(values.detach().cpu() if hasattr(values, "detach") else values)
            if values.shape != view.shape:
                raise ValueError(f"the strategy returned tensor {name} with shape {values.shape}; "
                                 f"expected {view.shape}")
            np.copyto(view, values)
            if not np.isfinite(view).all():
                raise ValueError(f"the strategy returned NaN or infinity in tensor {name}")
        return body


class _Service:
    """Handles the requests of one run. The method on_NAME handles the request NAME."""

    def __init__(self, aggregate: Aggregate, select: Select | None, start: Start | None) -> None:
        self._aggregate, self._select, self._start = aggregate, select, start
        self._server = Server({}, [])
        self._layout = _Layout([], [])
        self._model = bytearray()
        self._deltas: Any = []  # the mapped file, with one row per update
        self._warnings: list[str] = []

    def handle(self, request: Request, body: bytearray) -> bytes:
        handler = getattr(self, "on_" + request["do"], None)
        if handler is None:
            raise ValueError("this script is a strategy; a trainer calls choir.serve")
        if not self._server.clients and request["do"] != "setup":
            raise RuntimeError("the strategy's process was killed during the run, and its state was lost")
        return handler(request, body) or b""

    def on_setup(self, request: Request, _: bytearray) -> None:
        args = request["args"]
        self._server = Server(args.get("settings", {}), args["examples"])
        if "model" not in request:
            shapes = {tensor["name"]: tensor["shape"] for tensor in args["tensors"]}
            self._server._order = list(shapes)
            self._layout = _Layout(shapes.items(), self._server._order)
            return
        self._server._order = _saved_order(args["source"])
        file = _File.open(request["model"])
        trained = sorted(file.trained, key=lambda name: file.heads[name]["data_offsets"])
        self._layout = _Layout(((name, file.heads[name]["shape"]) for name in trained), self._server._order)
        self._server.trainers = True
        self._server.fixed = {name: file.numpy(name).copy() for name, head in file.heads.items()
                              if name not in file.trained and head["dtype"] != "BF16"}  # NumPy lacks bfloat16

    def on_start(self, request: Request, body: bytearray) -> bytearray:
        self._begin_round(request, body)
        model = self._call(self._start) if self._start else None
        return body if model is None else self._layout.encode(model)

    def on_select(self, request: Request, body: bytearray) -> bytes:
        self._begin_round(request, body)
        server = self._server
        server.available, server.sampled = request["args"]["available"], request["args"]["sampled"]
        chosen = self._call(self._select) if self._select else server.sampled
        if not isinstance(chosen, Iterable):
            raise TypeError(f"select returned {type(chosen).__name__}; expected a list or a dict of clients")
        return json.dumps([{"client": operator.index(client),
                            "settings": _scalars(chosen[client]) if isinstance(chosen, Mapping) else {}}
                           for client in chosen]).encode()

    def on_aggregate(self, request: Request, _: bytearray) -> bytearray:
        about, views = request["args"]["updates"], self._layout.views
        if len(self._deltas) < len(about):
            self._deltas = np.memmap(request["args"]["deltas"], np.uint8, "r", shape=(len(about), len(self._model)))
        updates = [
            Update(**one, delta=views(row), start=views(self._model))
            for one, row in zip(about, self._deltas, strict=False)
        ]
        updates.sort(key=lambda update: update.client)
        kept = weakref.WeakSet(updates)
        self._model = self._layout.encode(self._call(self._aggregate, updates))
        del updates
        for update in kept:
            update._detach()
        return self._model

    def on_report(self, *_: object) -> bytes:
        metrics = self._numbers(self._server.metrics)
        report = {"metrics": metrics, "warnings": list(dict.fromkeys(self._warnings))}
        self._server.metrics, self._warnings = {}, []
        return json.dumps(report).encode()

    def on_save(self, *_: object) -> bytes:
        try:
            return pickle.dumps(self._server.state, protocol=5)
        except Exception as error:
            raise TypeError(f"server.state must hold only values that can be pickled: {error}") from None

    def on_restore(self, _: Request, body: bytearray) -> None:
        self._server.state = pickle.loads(body)

    def _begin_round(self, request: Request, model: bytearray) -> None:
        seed = request.get("seed", 0)
        self._model, self._server.round = model or self._model, request.get("round", 0)
        self._server.rng = np.random.default_rng(seed)
        random.seed(seed)
        np.random.seed(seed)
        if "torch" in sys.modules:
            sys.modules["torch"].manual_seed(seed)

    def _call(self, function: Callable[..., Any], *args: object) -> Any:
        """Calls one of the user's functions with a copy of the model, and collects its warnings."""
        with warnings.catch_warnings():
            warnings.showwarning = self._show_warning
            return function(self._layout.views(self._model.copy()), *args, self._server)

    def _show_warning(self, message: Warning | str, category: type[Warning], filename: str, lineno: int,
                      file: object = None, line: str | None = None) -> None:
        self._warnings.append(str(message))
        sys.stderr.write(warnings.formatwarning(message, category, filename, lineno, line))

    def _numbers(self, metrics: Mapping[Any, Any], prefix: str = "") -> dict[str, float]:
        """Flattens metrics. The items of a list or a dict are named NAME.KEY."""
        numbers = {}
        for name, value in metrics.items():
            value = value.tolist() if hasattr(value, "tolist") else value
            value = dict(enumerate(value)) if isinstance(value, (list, tuple)) else value
            if isinstance(value, Mapping):
                numbers.update(self._numbers(value, f"{prefix}{name}."))
            elif isinstance(value, (int, float)) and math.isfinite(value):
                numbers[f"{prefix}{name}"] = float(value)
            else:
                self._warnings.append(f"metric {prefix}{name} was skipped: {value!r:.40} is not a finite number")
        return numbers


def _saved_order(path: str) -> list[str]:
    """Returns the names in a trainer's own model file. choir's copy of that file is sorted by name."""
    with open(path, "rb") as file:
        heads = json.loads(file.read(int.from_bytes(file.read(8), "little")))
    names = [name for name in heads if name != "__metadata__"]
    return sorted(names, key=int) if all(map(str.isdecimal, names)) else names


def _scalars(settings: object) -> dict[str, Any]:
    """Returns a client's settings as plain Python values."""
    if not isinstance(settings, Mapping):
        raise TypeError(f"select returned {type(settings).__name__} as a client's settings; expected a dict")
    plain = {name: value.tolist() if hasattr(value, "tolist") else value for name, value in settings.items()}
    for name, value in plain.items():
        if not isinstance(value, (str, int)) and not (isinstance(value, float) and math.isfinite(value)):
            raise ValueError(f"client setting {name} is {value!r:.40}; expected a string, a boolean or a finite number")
    return plain
