"""Clients and strategies for flower_strategy_test.go, and Flower's own loops as their reference.

  --save FILE API, client API    a trainer for the API "old" (flwr.server) or "new" (flwr.serverapp)
  serve ARGUMENTS                choir.serve_strategy(ARGUMENTS)
  reference ARGUMENTS...         prints the last round's metrics of each strategy in Flower's loop
  unittest                       checks every strategy that Flower ships, and the refusals
"""

import json
import os
import pickle
import random
import sys
import threading
import unittest
from collections import defaultdict
from contextlib import contextmanager, nullcontext
from functools import partial
from unittest.mock import patch

os.environ.update(FLWR_TELEMETRY_ENABLED="0", FLWR_LOG_LEVEL="ERROR")

import choir
import numpy as np
from choir._flower_strategy import adapt
from choir._strategy import Server, Update
from flwr import common, server
from flwr.client import ClientApp, NumPyClient
from flwr.common import Array, ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
from flwr.server import strategy as old
from flwr.serverapp import strategy as new

CLIENTS, ROUNDS = 6, 3
# The order is not alphabetical, by name or by number, and has an integer tensor in the middle.
START = {f"layer{11 - i}": np.array(7) if i == 2 else np.full(2, i / 10, "float32") for i in range(12)}
OTHER = [a + 0.25 if a.ndim else a for a in START.values()]


def record(arrays):
    return ArrayRecord({name: Array(np.asarray(a)) for name, a in zip(START, arrays, strict=False)})


class Client(NumPyClient):
    def __init__(self, index):
        self.index = index

    def fit(self, arrays, config):
        rng = np.random.default_rng(self.index)
        pull = config.get("pull", 0.3) / (1 + config.get("proximal_mu", 0) + config.get("proximal-mu", 0))
        trained = [(a + pull * (rng.normal(size=2) - a)).astype("float32") if a.ndim else a for a in arrays]
        return trained, 10 + 7 * self.index, {"train_loss": float(np.square(trained[0]).sum())}


app = ClientApp()


@app.train()
def train(message, context):
    client = Client(context.node_config["partition-id"])
    arrays, count, metrics = client.fit(message.content["arrays"].to_numpy_ndarrays(), message.content["config"])
    content = RecordDict({"arrays": record(arrays), "metrics": MetricRecord({**metrics, "num-examples": count})})
    return Message(content, reply_to=message)


def weights(arrays):
    return {f"w{i}_{j}": float(v) for i, a in enumerate(arrays) if a.ndim for j, v in enumerate(a)}


OLD = dict(fraction_evaluate=0, initial_parameters=common.ndarrays_to_parameters(OTHER),
           evaluate_fn=lambda round, arrays, config: (float(round), weights(arrays)),
           on_fit_config_fn=lambda round: {"pull": 0.5 / round},
           fit_metrics_aggregation_fn=lambda results: {"total": sum(n * m["train_loss"] for n, m in results)})
NEW = dict(initial_arrays=record(OTHER), train_config=ConfigRecord({"pull": 0.4}),
           evaluate_fn=lambda round, arrays: MetricRecord(weights(arrays.to_numpy_ndarrays())))


class OldVisits(old.FedAdam):
    """Lowers a client's step with each visit. It holds several things that pickle cannot store."""

    def __init__(self, **options):
        super().__init__(fraction_fit=0.7, **options)
        self.visits, self.lock, self.log = defaultdict(lambda: 1), threading.Lock(), sys.stderr
        self.rules = {"pull": lambda client: 1 / self.visits[client]}

    def configure_fit(self, server_round, parameters, client_manager):
        random.seed(server_round)  # the same sample in Flower's loop
        self.manager = client_manager
        clients = [client for client, _ in super().configure_fit(server_round, parameters, client_manager)]
        for client in clients:
            self.visits[client] += 1
        return [(client, common.FitIns(parameters, {"pull": self.rules["pull"](client)})) for client in clients]


class NewVisits(new.FedAdam):
    """Weights a client by its visits, and decays the step in the config itself."""

    def __init__(self):
        super().__init__(fraction_train=0.7, fraction_evaluate=0)
        self.visits = defaultdict(lambda: 1)

    def configure_train(self, server_round, arrays, config, grid):
        random.seed(server_round)
        self.grid = grid
        config["pull"] *= 0.8
        return super().configure_train(server_round, arrays, config, grid)

    def aggregate_train(self, server_round, replies):
        for reply in replies:
            self.visits[reply.metadata.src_node_id] += 1
            reply.content["metrics"]["num-examples"] *= self.visits[reply.metadata.src_node_id]
        return super().aggregate_train(server_round, replies)


class LocalProxy:
    def __init__(self, index):
        self.cid, self.client = str(index), Client(index).to_client()

    def fit(self, ins, timeout, group_id):
        return self.client.fit(ins)


class LocalGrid:
    def get_node_ids(self):
        return range(CLIENTS)

    def send_and_receive(self, messages, timeout):
        return [app(m, common.Context(1, 1, {"partition-id": m.metadata.dst_node_id}, RecordDict(), {}))
                for m in messages if m.metadata.message_type == "train"]

    def push_messages(self, messages):
        for index, m in enumerate(messages):
            vars(m.metadata)["_message_id"] = str(index)  # as a SuperLink would
        self.replies = self.send_and_receive(messages, None)
        return [reply.metadata.reply_to_message_id for reply in self.replies]

    def pull_messages(self, ids):
        return self.replies


def in_flower(strategy, **options):
    """Returns the last round's metrics in Flower's own loop."""
    np.random.seed(0)
    if isinstance(strategy, new.Strategy):
        if identity := sys.modules.get("flwr.supercore.task_identity"):
            identity.TaskIdentity.run_id = identity.TaskIdentity.task_id = identity.TaskIdentity.node_id = 1
        options["train_config"] = ConfigRecord(dict(options["train_config"]))
        result = strategy.start(LocalGrid(), num_rounds=ROUNDS, **options)
        trained, evaluated = result.train_metrics_clientapp[ROUNDS], result.evaluate_metrics_serverapp[ROUNDS]
    else:
        manager = server.SimpleClientManager()
        for index in range(CLIENTS):
            manager.register(LocalProxy(index))
        history, _ = server.Server(client_manager=manager, strategy=strategy).fit(ROUNDS, None)
        trained, evaluated = ({name: series[-1][1] for name, series in metrics.items()} for metrics in
                              (history.metrics_distributed_fit,
                               {**history.metrics_centralized, "loss": history.losses_centralized}))
    return {**trained, **{"evaluate." + name: value for name, value in evaluated.items()}}


def in_adapter(make, lost=(), frozen=(), **options):
    """Returns the last round's metrics. Each round resumes from the pickled state with a new strategy."""
    np.random.seed(0)
    run = Server({}, [0] * CLIENTS)
    run.trainers, run.fixed, run._order = True, {"layer9": START["layer9"]}, list(START)
    model = {name: START[name] for name in sorted(START) if name not in [*run.fixed, *frozen]}
    model = adapt(make(), **options)[2](model, run)
    for run.round in range(1, ROUNDS + 1):
        run.state, updates = pickle.loads(pickle.dumps(run.state)), []
        aggregate, select, _ = adapt(make(), **options)
        for index, config in select(model, run).items():
            arrays, count, metrics = Client(index).fit(list({**START, **model}.values()), config)
            delta = {name: a - model[name] for name, a in zip(START, arrays, strict=False) if name in model}
            updates.append(Update(index, count, metrics, delta, model))
        model = aggregate(model, [update for update in updates if update.client not in lost], run)
    return run.metrics


def shipped(api, name):
    kind, usual = getattr(api, name), OLD if api is old else {}
    if name.startswith("DPFedAvg"):
        return kind(api.FedAvg(), CLIENTS, 1.0, 0.1)
    if name.startswith("Differential"):
        norm = {"clipping_norm": 0.5} if "Fixed" in name else {}
        return kind(api.FedAdam(**usual), noise_multiplier=0.1, num_sampled_clients=CLIENTS, **norm)
    own = {"FedProx": {"proximal_mu": 0.5}, "FedAvgM": {"server_momentum": 0.9},
           "MultiKrum": {"num_nodes_to_select": 3}, "Bulyan": {"to_keep": 0} if api is old else {},
           "QFedAvg": {"client_learning_rate": 0.3} if api is new else {}}
    return kind() if name == "FedAvgAndroid" else kind(**usual, **own.get(name, {}))


@contextmanager
def without_integers(options):
    """Makes the integer tensor a float in all initial models, and yields the options with it."""
    with patch.dict(START, layer9=np.array(7.0)), patch.dict(OLD):
        OLD["initial_parameters"] = common.ndarrays_to_parameters(list(START.values()))
        yield options and {**options, "initial_arrays": record(START.values())}


def mine(base, **methods):
    return type("Mine", (base,), methods)


def fits(instructions):
    return mine(old.FedAvg, configure_fit=lambda self, round, given, manager: instructions(manager.all()["0"], given))


def sends(kind, **records):
    return mine(new.FedAvg, configure_train=lambda self, round, arrays, config, grid:
                [Message(RecordDict({"arrays": arrays, **records}), 0, kind)])


class Adapter(unittest.TestCase):
    def test_shipped_strategies(self):
        refused = ("DifferentialPrivacyClientSide", "DPFedAvg", "FedXgb", "FedAvgAndroid")
        for api, options in (old, {}), (new, NEW):
            for name in sorted(set(api.__all__) - {"Strategy", "Result"}):
                with self.subTest(f"{api.__name__}.{name}"):
                    make = partial(shipped, api, name)
                    if name.startswith(refused):
                        self.assertRaisesRegex(ValueError, name + " is not supported", in_adapter, make)
                        continue
                    # These fail on integer tensors in Flower too.
                    needs_floats = name.startswith("Differential") or api is new and name == "QFedAvg"
                    with without_integers(options) if needs_floats else nullcontext(options) as given:
                        got, want = in_adapter(make, **given), in_flower(make(), **given)
                    np.testing.assert_allclose([got[key] for key in want], list(want.values()), 1e-4, 1e-5)

    def test_lost_clients_are_failures(self):
        for make in (partial(old.FedAvg, accept_failures=False),
                     partial(shipped, new, "DifferentialPrivacyServerSideFixedClipping")):
            self.assertWarnsRegex(UserWarning, "returned no aggregate", in_adapter, make, lost=[1])

    def test_evaluation_can_be_switched_off(self):
        for api in old, new:
            in_adapter(partial(mine(api.FedAvg, aggregate_evaluate=lambda *_: None), fraction_evaluate=0))

    def test_refusals(self):
        def starts(arrays):
            return partial(old.FedAvg, initial_parameters=common.ndarrays_to_parameters(arrays))

        for want, make in [
            ("different parameters per client", fits(lambda c, p: [(c, common.FitIns(OLD["initial_parameters"], {}))])),
            ("different parameters per client", sends("train", arrays=record(OTHER))),
            ("client 0 twice", fits(lambda c, p: [(c, common.FitIns(p, {}))] * 2)),
            ("ClientProxy.get_properties", fits(lambda c, p: c.get_properties())),
            ("Grid.send_and_receive", mine(new.FedAvg, configure_train=lambda *a: a[-1].send_and_receive([]))),
            ("type train.other", sends("train.other")),
            ("records arrays, control", sends("train", control=record(OTHER))),
            ("Mine overrides start", mine(new.FedAvg, start=lambda: None)),
            ("FedXgbCyclic", lambda: old.DifferentialPrivacyServerSideFixedClipping(mine(old.FedXgbCyclic)(), 1, 1, 1)),
            ("evaluate_metrics_aggregation_fn", partial(old.FedAvg, evaluate_metrics_aggregation_fn=lambda _: {})),
            ("aggregate_evaluate", mine(new.FedAvg, aggregate_evaluate=lambda *_: None)),
            ("waits for 7 clients", partial(old.FedAvg, min_available_clients=7)),
            ("waits for 8 clients", partial(old.FedAvg, min_fit_clients=8)),
            ("waits for more than the 6", partial(new.FedAvg, min_available_nodes=7)),
            ("'c'] has type bytes", partial(old.FedAvg, on_fit_config_fn=lambda _: {"c": b""})),
            ("learning_rate to both", partial(old.FedAvg, on_fit_config_fn=lambda _: {"lr": 1, "learning_rate": 2})),
            ("initial_parameters has 11 arrays", starts(OTHER[1:])),
            ("initial_parameters has tensor layer9 with shape", starts(OTHER[::-1])),
            ("initial_parameters changes tensor layer9", starts([a + 1 for a in OTHER])),
            ("Mine.rates cannot be saved",
             mine(old.FedAvg, evaluate=lambda self, *_: setattr(self, "rates", (rate for rate in [1])))),
        ]:
            with self.subTest(want):
                self.assertRaisesRegex(ValueError, want, in_adapter, make)
        self.assertRaisesRegex(ValueError, "layer3 is frozen", in_adapter, old.FedAvg, frozen=["layer3"])
        self.assertRaisesRegex(TypeError, "in its constructor", in_adapter, old.FedAvg, **NEW)


if sys.argv[1] == "serve":
    eval(f"choir.serve_strategy({sys.argv[2]})")
elif sys.argv[1] == "reference":
    print(json.dumps([eval(f"in_flower({arguments})") for arguments in sys.argv[2:]]))
elif sys.argv[1] == "unittest":
    unittest.main(argv=sys.argv[:1])
elif sys.argv[-1] == "new":
    choir.serve(app, start=START)
else:
    choir.serve(lambda context: Client(context.node_config["partition-id"]), start=START)
