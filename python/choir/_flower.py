"""Flower's ClientApp, client_fn and Client as trainers. choir takes the place of the ServerApp."""

import hashlib
import math
import re
import sys
import time
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

from flwr import common
from flwr.client import Client
from flwr.common import Array, ArrayRecord, ConfigRecord, Context, Message, RecordDict, serde
from flwr.common.constant import SUPERLINK_NODE_ID
from flwr.proto.recorddict_pb2 import RecordDict as StoredRecords

from . import _NO_START, Rows, Task, _Accuracy, _arrays, _arrays_in, _File, _Flower, _listed, _Tensors


def adapter(model: Any, start: object) -> _Flower:
    if isinstance(model, Client):
        return ClientFunction(lambda context: model, start)
    if not hasattr(model, "query"):
        return ClientFunction(model, start)
    if model._call is not None:  # ClientApp(client_fn=…)
        return ClientFunction(lambda context: AppAsClient(model, context), start)
    return App(model, start)


class Settings(dict[str, Any]):
    """A part of a context, whose KeyError says where to set the key."""

    def __init__(self, place: str, values: dict[str, Any]) -> None:
        super().__init__(values)
        self.place = place

    def __getitem__(self, key: str) -> Any:
        Task._indices_read |= key == "indices"
        return super().__getitem__(key)

    def get(self, key: str, default: Any = None) -> Any:
        return self[key] if key in self else default

    def __missing__(self, key: str) -> Any:
        raise KeyError(f"{key} is not set; add it to {self.place}")


def app_config() -> dict[str, Any]:
    """Returns [tool.flwr.app.config] of the nearest pyproject.toml, from the script's folder up."""
    for folder in Path(sys.argv[0]).resolve().parents:
        if (folder / "pyproject.toml").is_file():
            table = tomllib.loads((folder / "pyproject.toml").read_text("utf-8"))
            for key in "tool", "flwr", "app", "config":
                table = table.get(key, {})
            return flattened(table)
    return {}


def flattened(table: dict[str, Any], prefix: str = "") -> dict[str, Any]:
    flat: dict[str, Any] = {}
    for key, value in table.items():
        flat.update(flattened(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value})
    return flat


def number_of(name: str) -> int:
    return int.from_bytes(hashlib.sha256(name.encode()).digest()[:7], "big")


class WithContext(_Flower):
    """Gives each request a context. The node keeps its state, so that it outlives this process."""

    def __init__(self, model: Callable[..., Any], start: object) -> None:
        super().__init__(model, start)
        self.call, self.defaults = model, app_config()
        saving = {"node_settings": {"partition-id": 0, "num-partitions": 1}, "indices": [0], "test_indices": [0]}
        self.context = self.context_of(Task(saving))

    def _partition(self, task: Task) -> dict[str, Any]:
        return {}  # Flower's messages take no arrays in a config, so the context has the indices

    def context_of(self, task: Task) -> Context:
        return Context(
            run_id=number_of(task.job),
            node_id=number_of(task.node),
            node_config=Settings("the node's trainer.settings", {**task._partition, **task.node_settings}),
            state=serde.recorddict_from_proto(StoredRecords.FromString(self.state)),
            run_config=Settings("the job's settings", {**self.defaults, **task.settings}),
        )

    def keep_state(self) -> None:
        self.state = serde.recorddict_to_proto(self.context.state).SerializeToString()


class ClientFunction(WithContext):
    """A client_fn. As in Flower, each request gets a new client."""

    def _client(self, task: Task) -> Any:
        client = self.call(self.context)
        client = getattr(client, "numpy_client", client)
        return AsNumPyClient(client) if isinstance(client, Client) else client

    def load(self, file: _File, task: Task) -> None:
        self.context = self.context_of(task)
        super().load(file, task)

    def train(self, file: _File, rows: Rows | None, task: Task) -> int | None:
        self.context = self.context_of(task)
        examples = super().train(file, rows, task)
        self.keep_state()
        return examples

    def evaluate(self, task: Task) -> tuple[int, float | None, float | None]:
        self.context = self.context_of(task)
        return super().evaluate(task)


class AsNumPyClient:
    """A Client, with the methods of a NumPyClient."""

    def __init__(self, client: Any) -> None:
        self.client = client

    def get_parameters(self, config: dict[str, Any]) -> list[Any]:
        result = self.client.get_parameters(common.GetParametersIns(config))
        return common.parameters_to_ndarrays(result.parameters)

    def fit(self, arrays: list[Any], config: dict[str, Any]) -> tuple[list[Any], int, dict[str, Any]]:
        result = self.client.fit(common.FitIns(common.ndarrays_to_parameters(arrays), config))
        if result.status.code != common.Code.OK:
            raise ValueError(f"fit: {result.status.message}")
        return common.parameters_to_ndarrays(result.parameters), result.num_examples, result.metrics

    def evaluate(self, arrays: list[Any], config: dict[str, Any]) -> tuple[float, int, dict[str, Any]]:
        result = self.client.evaluate(common.EvaluateIns(common.ndarrays_to_parameters(arrays), config))
        if result.status.code not in (common.Code.OK, common.Code.EVALUATE_NOT_IMPLEMENTED):
            raise ValueError(f"evaluate: {result.status.message}")
        return result.loss, result.num_examples, result.metrics


class AppAsClient(Client):
    """A ClientApp that was made from a client_fn. Messages pass through its mods."""

    def __init__(self, app: Any, context: Context) -> None:
        try:
            from flwr.compat.common import recorddict_compat
        except ImportError:  # before Flower 1.32
            from flwr.common import recorddict_compat

        self.records = recorddict_compat
        self.ask = lambda kind, content: ask(app, context, kind, content)

    def get_parameters(self, ins: Any) -> Any:
        reply = self.ask("get_parameters", self.records.getparametersins_to_recorddict(ins))
        return self.records.recorddict_to_getparametersres(reply, keep_input=True)

    def fit(self, ins: Any) -> Any:
        reply = self.ask("train", self.records.fitins_to_recorddict(ins, keep_input=True))
        return self.records.recorddict_to_fitres(reply, keep_input=True)

    def evaluate(self, ins: Any) -> Any:
        reply = self.ask("evaluate", self.records.evaluateins_to_recorddict(ins, keep_input=True))
        return self.records.recorddict_to_evaluateres(reply)


def ask(app: Any, context: Context, kind: str, content: RecordDict) -> RecordDict:
    # Without metadata, a Message asks Flower's own runtime for the run and the sender.
    metadata = common.Metadata(
        run_id=context.run_id, message_id="", src_node_id=SUPERLINK_NODE_ID, dst_node_id=context.node_id,
        reply_to_message_id="", group_id="", created_at=time.time(), ttl=common.DEFAULT_TTL, message_type=kind)
    reply = app(Message(content, metadata=metadata), context)
    if reply.has_error():
        raise ValueError(f"{kind}: {reply.error.reason}")
    return reply.content


class TrainConfig(ConfigRecord):
    """Notices whether the app reads FedProx's μ."""

    mu_read = False

    def __getitem__(self, key: str) -> Any:
        self.mu_read |= key == "proximal-mu"
        return super().__getitem__(key)


class App(WithContext):
    """A ClientApp of the Message API. Its messages are those of Flower's FedAvg; its arrays keep their names."""

    def __init__(self, app: Any, start: object) -> None:
        super().__init__(app, start)
        self.app, self.first = app, {} if start is None else _arrays(start)

    def tensors(self) -> dict[str, Any]:
        return self.model

    def save(self, path: str, example: object) -> None:
        self.model = self.first or sys.exit(_NO_START)
        _Tensors.save(self, path, example)

    def load(self, file: _File, task: Task) -> None:
        first = self.first or _arrays_in(file)
        self.model = dict(zip(first, _listed(file, first), strict=False))

    def send(self, kind: str, config: ConfigRecord, task: Task) -> tuple[RecordDict, int]:
        """Returns the app's reply and its number of examples, and gives the task its metrics."""
        config.update({"server-round": task.round, **task.settings})
        arrays = ArrayRecord({name: Array(values) for name, values in self.model.items()})
        self.context = self.context_of(task)
        reply = ask(self.app, self.context, kind, RecordDict({"arrays": arrays, "config": config}))
        task.metrics = {name: v for record in reply.metric_records.values() for name, v in record.items()}
        if "num-examples" not in task.metrics:
            raise ValueError(f"the {kind} reply has no MetricRecord with num-examples")
        return reply, int(task.metrics.pop("num-examples"))

    def train(self, file: _File, rows: Rows | None, task: Task) -> int:
        config = TrainConfig({"lr": task.learning_rate, "local-epochs": task.epochs, "batch-size": task.batch,
                              "proximal-mu": task.mu, "seed": task.seed})
        if task.local_steps:
            config["local-steps"] = task.local_steps
        reply, examples = self.send("train", config, task)
        records = list(reply.array_records.values())
        if len(records) != 1:
            raise ValueError(f"the train reply has {len(records)} ArrayRecords; expected 1")
        arrays = {name: array.numpy() for name, array in records[0].items()}
        if list(arrays) == [str(i) for i in range(len(self.model))]:  # a list, in the order that it came in
            arrays = dict(zip(self.model, arrays.values(), strict=False))
        self.model, task.corrected = arrays, config.mu_read and not task.shift
        self.keep_state()
        return examples

    def evaluate(self, task: Task) -> tuple[int, _Accuracy | None, float | None]:
        if "evaluate.default" not in self.app._registered_funcs:
            return 0, None, 0
        _, examples = self.send("evaluate", ConfigRecord(), task)
        accuracy = metric_like(task.metrics, "accuracy", r"(.*[-_/ ])?acc(uracy)?", least=0, most=1)
        loss = metric_like(task.metrics, "loss", r".*loss")
        return examples, None if accuracy is None else _Accuracy(accuracy), loss


def metric_like(metrics: dict[str, Any], name: str, pattern: str,
                least: float = -math.inf, most: float = math.inf) -> float | None:
    """Returns the metric of a name, or else the first whose name matches, if it lies between least and most."""
    for key in [name, *(key for key in metrics if re.fullmatch(pattern, key, re.IGNORECASE))]:
        value = metrics.get(key)
        if isinstance(value, (int, float)) and not (value < least or value > most):  # NaN goes on, and is refused
            return value
    return None
