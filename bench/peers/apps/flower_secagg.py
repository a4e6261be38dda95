"""Flower's ClientApp and ServerApp with SecAgg+, which needs the older API."""

from typing import Any

import work
from flwr.app import Context
from flwr.client import Client, NumPyClient
from flwr.client.mod import secaggplus_mod
from flwr.clientapp import ClientApp
from flwr.common import ndarrays_to_parameters
from flwr.server import LegacyContext, ServerConfig
from flwr.server.strategy import FedAvg
from flwr.server.workflow import DefaultWorkflow, SecAggPlusWorkflow
from flwr.serverapp import Grid, ServerApp


class Trainer(NumPyClient):
    def fit(self, parameters: Any, config: Any) -> Any:
        return [work.train(parameters[0])], 1, {}


def new_client(context: Context) -> Client:
    return Trainer().to_client()


client = ClientApp(client_fn=new_client, mods=[secaggplus_mod])
server = ServerApp()


@server.main()
def main(grid: Grid, context: Context) -> None:
    clients = int(context.run_config["clients"])
    strategy = FedAvg(
        fraction_evaluate=0,
        min_fit_clients=clients,
        min_available_clients=clients,
        initial_parameters=ndarrays_to_parameters([work.first()]),
    )
    config = ServerConfig(num_rounds=int(context.run_config["rounds"]))
    # Every client shares its keys with all others, as in one of choir's groups.
    secure = SecAggPlusWorkflow(num_shares=clients, reconstruction_threshold=clients // 2 + 1, max_weight=1)
    DefaultWorkflow(fit_workflow=secure)(grid, LegacyContext(context, config, strategy))
