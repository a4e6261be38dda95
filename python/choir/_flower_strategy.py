"""Flower's strategies as external strategies. choir takes the place of Server.fit and Strategy.start."""

import inspect
import sys
import warnings
from abc import ABC, abstractmethod
from collections.abc import Iterator
from typing import Any, NoReturn

import numpy
from flwr import common
from flwr.common import Array, ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
from flwr.common.constant import SUPERLINK_NODE_ID, ErrorCode
from flwr.server import SimpleClientManager
from flwr.server.client_proxy import ClientProxy
from flwr.server.strategy import FedAvgM, FedOpt

from ._flower_state import Attributes, is_strategy

Model = dict[str, Any]

CLIENT_CLIPPING = ("it relies on clients to clip their updates, which choir cannot check; "
                   "use DifferentialPrivacyServerSideFixedClipping or DifferentialPrivacyServerSideAdaptiveClipping")
# Flower's classes that cannot run, by the prefix of their names.
UNSUPPORTED = {
    "DifferentialPrivacyClientSide": CLIENT_CLIPPING,
    "DPFedAvg": CLIENT_CLIPPING,
    "FedXgb": "it exchanges XGBoost models instead of tensors; use choir's built-in trees",
    "FedAvgAndroid": "it exchanges raw bytes instead of NumPy arrays; use FedAvg",
}
# The methods and functions through which a strategy customises federated evaluation.
EVALUATION_HOOKS = ("configure_evaluate", "aggregate_evaluate", "on_evaluate_config_fn",
                    "evaluate_metrics_aggregation_fn", "evaluate_metrics_aggr_fn")
# choir's client settings by their usual names in Flower, with underscores for hyphens.
SETTINGS = {"lr": "learning_rate", "learning_rate": "learning_rate", "local_epochs": "epochs",
            "local_steps": "steps", "proximal_mu": "mu"}
ROUND_KEYS = ("server_round", "current_round", "round")
NO_UPDATE = "the client sent no update"


def adapt(source: Any, **options: Any) -> tuple[Any, Any, Any]:
    """Returns serve_strategy's aggregate, select and start for a strategy, its class, or a partial of its class.

    `options` are the arguments that the Message API passes to Strategy.start.
    """
    current: Adapter | None = None

    def adapter(model: Model, server: Any) -> Adapter:
        nonlocal current
        if current is None:  # a resumed run begins with select
            strategy = instance(source, model, server)
            current = (MessageAdapter if hasattr(strategy, "aggregate_train") else ListAdapter)(strategy, **options)
            if "flower" in server.state:
                current.attributes.restore(server.state["flower"])
            server.state["flower"] = current.attributes
        return current

    return (lambda model, updates, server: adapter(model, server).aggregate(model, updates, server),
            lambda model, server: adapter(model, server).select(model, server),
            lambda model, server: adapter(model, server).start(model, server))


def instance(source: Any, model: Model, server: Any) -> Any:
    """Returns the strategy. A class gets the experiment's settings, and its model if it needs one."""
    if is_strategy(source):
        if server.settings:
            raise ValueError("strategy.settings cannot change a Flower strategy that is already constructed; "
                             f"pass its class, as in choir.serve_strategy({type(source).__name__})")
        return source
    kind = getattr(source, "func", source)
    if not isinstance(kind, type):
        raise TypeError(f"serve_strategy needs a function or a Flower strategy, not {type(source).__name__}")
    arguments, declared = dict(server.settings), inspect.signature(source).parameters
    inherited = issubclass(kind, (FedOpt, FedAvgM)) and any(p.kind == p.VAR_KEYWORD for p in declared.values())
    if ("initial_parameters" in declared or inherited) and "initial_parameters" not in getattr(source, "keywords", ()):
        arguments["initial_parameters"] = ListAdapter.encode(model, server)
    return source(**arguments)


def is_flowers(code: Any) -> bool:
    return (getattr(code, "__module__", None) or "").startswith("flwr.")


def complete(model: Model, server: Any) -> Model:
    """Returns the model with the tensors that clients do not send, such as BatchNorm's counters, in their places."""
    tensors = {**server.fixed, **model}
    return {name: tensors[name] for name in server._order if name in tensors}


def client_settings(config: Any, trainers: bool) -> dict[str, Any]:
    """Translates a config. Trainers also get the original keys, which Flower's clients read."""
    settings = dict(config) if trainers else {}
    for key, value in config.items():
        if not isinstance(value, (bool, int, float, str, numpy.number, numpy.bool_)):
            raise ValueError(f"config[{key!r}] has type {type(value).__name__}; "
                             "choir sends clients only numbers, strings and booleans")
        usual = key.replace("-", "_")
        if usual in ROUND_KEYS or trainers and isinstance(value, str):
            continue
        name = SETTINGS.get(usual, key)
        if name in settings and settings[name] is not value and settings[name] != value:
            raise ValueError(f"the config sets {name} to both {settings[name]} and {value} (as {key}); remove one")
        settings[name] = value
    return settings


class Adapter(ABC):
    """A round, as far as it is the same in Flower's two APIs."""

    def __init__(self, strategy: Any) -> None:
        self.strategy, self.name = strategy, type(strategy).__name__
        self.attributes = Attributes(strategy)
        self.hooks: list[str] = []  # the user's own code for federated evaluation
        self.selected: dict[int, Any] = {}  # each client's proxy or message in this round
        for inner in self.attributes.strategies:
            for kind in filter(is_flowers, type(inner).__mro__):
                for prefix, reason in UNSUPPORTED.items():
                    if kind.__name__.startswith(prefix):
                        raise ValueError(f"Flower's {kind.__name__} is not supported: {reason}")
            self.hooks += [name for name in EVALUATION_HOOKS
                           if getattr(inner, name, None) and not is_flowers(getattr(inner, name))]

    def start(self, model: Model, server: Any) -> Model:
        source, initial = self.initial(server)
        if initial is not None:
            tensors = self.checked(source, initial, model, server)
            for name, values in server.fixed.items():
                if not numpy.array_equal(tensors[name], values):
                    raise ValueError(f"{source} changes tensor {name}, which is not federated; "
                                     "save its values in the file architecture.model")
            model = {name: tensors[name] for name in model}
        self.evaluate(model, server)  # as Flower does; choir's reports have no round 0
        return model

    def select(self, model: Model, server: Any) -> dict[int, dict[str, Any]]:
        self.selected, settings, verified = {}, {}, None
        for client, address, arrays, config in self.configure(model, server):
            if client in settings:
                raise ValueError(f"{self.name} selects client {client} twice in one round")
            if arrays is not verified:  # usually all clients share one object
                sent = self.checked(f"the model for client {client}", arrays, model, server)
                if not all(numpy.array_equal(sent[name], values) for name, values in model.items()):
                    raise ValueError(f"{self.name} sends client {client} parameters other than the global model; "
                                     "choir does not support different parameters per client")
                verified = arrays
            self.selected[client], settings[client] = address, client_settings(config, server.trainers)
        if len(server.sampled) not in (len(settings), len(server.available)):
            warnings.warn(f"{self.name} trains {len(settings)} clients per round, but the experiment's cohort has "
                          f"{len(server.sampled)}; set fraction_fit or fraction_train to match", stacklevel=1)
        return settings

    def aggregate(self, model: Model, updates: list[Any], server: Any) -> Model:
        failed = sorted(self.selected.keys() - {update.client for update in updates})
        arrays, metrics = self.combine(updates, failed, server)
        if arrays is None:
            warnings.warn(f"{self.name} returned no aggregate, so the model is unchanged", stacklevel=1)
        else:
            tensors = self.checked(f"the aggregate of {self.name}", arrays, model, server)
            model = {name: tensors[name] for name in model}
        self.report(metrics, "", server)
        self.report(self.evaluate(model, server), "evaluate.", server)
        if self.hooks and self.evaluates_clients(model, server):
            raise ValueError(f"{self.name} customises federated evaluation ({', '.join(self.hooks)}), but choir "
                             "evaluates models itself; pass fraction_evaluate=0, or return [] from configure_evaluate")
        return model

    def checked(self, what: str, arrays: Any, model: Model, server: Any) -> Model:
        """Decodes Parameters or an ArrayRecord, and checks their names and shapes against the model's."""
        expected = complete(model, server)
        if isinstance(arrays, common.Parameters):
            tensors = {str(i): values for i, values in enumerate(common.parameters_to_ndarrays(arrays))}
        elif isinstance(arrays, ArrayRecord):
            tensors = {name: array.numpy() for name, array in arrays.items()}
        else:
            raise TypeError(f"{what} has type {type(arrays).__name__}; expected Parameters or an ArrayRecord")
        shapes = {name: values.shape for name, values in expected.items()}
        if len(tensors) != len(expected):
            raise ValueError(f"{what} has {len(tensors)} arrays; expected {len(expected)}: {shapes}")
        if list(tensors) == [str(i) for i in range(len(tensors))]:
            tensors = dict(zip(expected, tensors.values(), strict=False))
        for name, values in tensors.items():
            if values.shape != shapes.get(name):
                raise ValueError(f"{what} has tensor {name} with shape {values.shape}; expected {shapes}")
        return {name: values.astype("float32") if name in model else values for name, values in tensors.items()}

    def report(self, metrics: Any, prefix: str, server: Any) -> None:
        server.metrics.update({prefix + name: value for name, value in (metrics or {}).items()})

    @abstractmethod
    def initial(self, server: Any) -> tuple[str, Any]:
        """Returns Flower's name for the initial model, and that model or None."""

    @abstractmethod
    def configure(self, model: Model, server: Any) -> Iterator[tuple[int, Any, Any, Any]]:
        """Yields each selected client's index, proxy or message, arrays and config."""

    @abstractmethod
    def combine(self, updates: list[Any], failed: list[int], server: Any) -> tuple[Any, Any]:
        """Returns the aggregated arrays and metrics. Either may be None."""

    @abstractmethod
    def evaluate(self, model: Model, server: Any) -> Any:
        """Returns the metrics of the evaluation on the server, or None."""

    @abstractmethod
    def evaluates_clients(self, model: Model, server: Any) -> bool:
        """Reports whether the strategy asks any client to evaluate the model."""


def refused(name: str) -> Any:
    """Returns a method that refuses to reach a client."""

    def method(*args: Any, **kwargs: Any) -> NoReturn:
        raise ValueError(f"the strategy calls {name}, but choir does not support calling clients directly; "
                         "send values in the training config, and return them as metrics")

    return method


class Proxy(ClientProxy):
    """A client's identity. Its cid and node_id are its index."""

    fit = refused("ClientProxy.fit")
    evaluate = refused("ClientProxy.evaluate")
    get_parameters = refused("ClientProxy.get_parameters")
    get_properties = refused("ClientProxy.get_properties")
    reconnect = refused("ClientProxy.reconnect")

    def __init__(self, client: int) -> None:
        super().__init__(str(client))
        self.node_id = client


class Manager(SimpleClientManager):
    """Flower's sampling over the available clients. It draws from `random`, which choir seeds."""

    register = refused("ClientManager.register")
    unregister = refused("ClientManager.unregister")

    def __init__(self) -> None:  # without the base's lock, which cannot be pickled
        self.clients: dict[str, Proxy] = {}
        self.known: dict[int, Proxy] = {}

    def offer(self, available: list[int]) -> None:
        self.known.update({client: Proxy(client) for client in available if client not in self.known})
        self.clients = {str(client): self.known[client] for client in available}

    def wait_for(self, num_clients: int, timeout: int = 0) -> bool:
        if num_clients > len(self):
            raise ValueError(f"the strategy waits for {num_clients} clients, but {len(self)} are available; "
                             "lower min_available_clients and min_fit_clients")
        return True

    def sample(self, num_clients: int, min_num_clients: int | None = None, criterion: Any = None) -> list[Proxy]:
        self.wait_for(num_clients)  # Flower would skip every round
        return super().sample(num_clients, min_num_clients, criterion)


class ListAdapter(Adapter):
    """Runs a strategy of flwr.server.strategy, whose models are lists of arrays."""

    def __init__(self, strategy: Any, **options: Any) -> None:
        super().__init__(strategy)
        if options:
            raise TypeError(f"{', '.join(options)}: serve_strategy takes these only for flwr.serverapp.strategy; "
                            f"configure {self.name} in its constructor")

    @staticmethod
    def encode(model: Model, server: Any) -> Any:
        tensors = complete(model, server)
        for name in server._order:
            if name not in tensors:
                raise ValueError(f"tensor {name} is frozen, so Flower's list of arrays would have a gap; "
                                 "use flwr.serverapp.strategy, whose arrays have names")
        return common.ndarrays_to_parameters(list(tensors.values()))

    def manager(self, server: Any) -> Manager:
        manager = self.attributes.shared.setdefault("manager", Manager())
        manager.offer(server.available)
        return manager

    def initial(self, server: Any) -> tuple[str, Any]:
        return "initial_parameters", self.strategy.initialize_parameters(self.manager(server))

    def configure(self, model: Model, server: Any) -> Iterator[tuple[int, Any, Any, Any]]:
        for proxy, ins in self.strategy.configure_fit(server.round, self.encode(model, server), self.manager(server)):
            yield proxy.node_id, proxy, ins.parameters, ins.config

    def combine(self, updates: list[Any], failed: list[int], server: Any) -> tuple[Any, Any]:
        ok = common.Status(common.Code.OK, "Success")
        results = [(self.selected[u.client], common.FitRes(ok, self.encode(u.model, server), u.weight, u.metrics))
                   for u in updates]
        failures = [RuntimeError(f"client {client}: {NO_UPDATE}") for client in failed]
        return self.strategy.aggregate_fit(server.round, results, failures)

    def evaluate(self, model: Model, server: Any) -> Any:
        result = self.strategy.evaluate(server.round, self.encode(model, server))
        return result and {**result[1], "loss": result[0]}

    def evaluates_clients(self, model: Model, server: Any) -> bool:
        return bool(self.strategy.configure_evaluate(server.round, self.encode(model, server), self.manager(server)))


class Grid:
    """The part of Flower's Grid that lists nodes."""

    create_message = refused("Grid.create_message")
    push_messages = refused("Grid.push_messages")
    pull_messages = refused("Grid.pull_messages")
    send_and_receive = refused("Grid.send_and_receive")

    def __init__(self) -> None:
        self.available: list[int] = []
        self.caller: object = None
        self.polls = 0

    def get_node_ids(self) -> list[int]:
        # A Grid has no method for waiting: strategies poll and sleep. No node arrives during a round.
        caller = sys._getframe(1)
        if "sleep" in caller.f_code.co_names:
            self.polls = self.polls + 1 if caller is self.caller else 1
            self.caller = caller
            if self.polls > 3:
                raise ValueError(f"the strategy waits for more than the {len(self.available)} available clients; "
                                 "lower min_available_nodes and min_train_nodes")
        return list(self.available)

    def __reduce__(self) -> tuple[Any, ...]:
        return Grid, ()  # a frame cannot be pickled


class MessageAdapter(Adapter):
    """Runs a strategy of flwr.serverapp.strategy, whose models are records of named arrays."""

    def __init__(self, strategy: Any, initial_arrays: Any = None, train_config: Any = None,
                 evaluate_fn: Any = None) -> None:
        super().__init__(strategy)
        if not is_flowers(strategy.start):
            raise ValueError(f"{self.name} overrides start, but choir runs the rounds itself; "
                             "move that code to configure_train and aggregate_train")
        self.initial_arrays, self.evaluate_fn = initial_arrays, evaluate_fn
        # As in Flower, a strategy's changes to the config last into later rounds.
        self.attributes.shared.update(config=ConfigRecord(dict(train_config or {})), grid=Grid())
        try:
            from flwr.supercore.task_identity import TaskIdentity
        except ImportError:  # older versions create a Message without asking for its sender
            return
        TaskIdentity.run_id, TaskIdentity.task_id, TaskIdentity.node_id = 1, 1, SUPERLINK_NODE_ID

    @staticmethod
    def encode(model: Model, server: Any) -> Any:
        return ArrayRecord({name: Array(numpy.asarray(values)) for name, values in complete(model, server).items()})

    def grid(self, server: Any) -> Grid:
        grid = self.attributes.shared["grid"]
        grid.available = server.available
        return grid

    def initial(self, server: Any) -> tuple[str, Any]:
        return "initial_arrays", self.initial_arrays

    def configure(self, model: Model, server: Any) -> Iterator[tuple[int, Any, Any, Any]]:
        config, grid = self.attributes.shared["config"], self.grid(server)
        for message in self.strategy.configure_train(server.round, self.encode(model, server), config, grid):
            content, kind = message.content, message.metadata.message_type
            if kind not in ("train", "train.default"):
                raise ValueError(f"{self.name} sends a message of type {kind}; choir supports only train")
            arrays, configs = list(content.array_records.values()), list(content.config_records.values())
            if len(arrays) != 1 or len(configs) > 1 or content.metric_records:
                raise ValueError(f"{self.name} sends the records {', '.join(content)}; "
                                 "choir sends clients one ArrayRecord and at most one ConfigRecord")
            yield message.metadata.dst_node_id, message, arrays[0], configs[0] if configs else {}

    def combine(self, updates: list[Any], failed: list[int], server: Any) -> tuple[Any, Any]:
        replies = []
        for update in updates:
            sent = self.selected[update.client]
            content = RecordDict({next(iter(sent.content.array_records)): self.encode(update.model, server),
                                  "metrics": MetricRecord({**update.metrics, "num-examples": update.weight})})
            replies.append(Message(content, reply_to=sent))
        error = common.Error(ErrorCode.NODE_UNAVAILABLE, NO_UPDATE)
        replies += [Message(error, reply_to=self.selected[client]) for client in failed]
        return self.strategy.aggregate_train(server.round, replies)

    def evaluate(self, model: Model, server: Any) -> Any:
        return self.evaluate_fn and self.evaluate_fn(server.round, self.encode(model, server))

    def evaluates_clients(self, model: Model, server: Any) -> bool:
        arrays = self.encode(model, server)
        if list(self.strategy.configure_evaluate(server.round, arrays, ConfigRecord(), self.grid(server))):
            return True
        self.report(self.strategy.aggregate_evaluate(server.round, []), "evaluate.", server)  # as Flower does
        return False
