"""Flower's deprecated API. PORT starts a client, and PORT CLIENTS ROUNDS the server."""

import sys
import time
from pathlib import Path
from typing import Any

import flwr
import work


class Client(flwr.client.NumPyClient):
    def fit(self, parameters: Any, config: Any) -> Any:
        return [work.train(parameters[0])], 1, {}


class FedAvg(flwr.server.strategy.FedAvg):
    """This API has no jobs, so the server waits here for its clients and for the trial."""

    def __init__(self, clients: int) -> None:
        super().__init__(fraction_evaluate=0)
        self.clients = clients

    def initialize_parameters(self, client_manager: Any) -> Any:
        parameters = flwr.common.ndarrays_to_parameters([work.first()])
        client_manager.wait_for(self.clients)
        print("all connected", flush=True)
        while not Path("submitted").exists():
            time.sleep(0.01)
        return parameters


address = f"127.0.0.1:{sys.argv[1]}"
root, certificate, key = (Path(f).read_bytes() for f in ("ca.crt", "server.crt", "server.key"))
if sys.argv[2:]:
    flwr.server.start_server(
        server_address=address,
        certificates=(root, certificate, key),
        strategy=FedAvg(int(sys.argv[2])),
        config=flwr.server.ServerConfig(num_rounds=int(sys.argv[3])),
    )
else:
    client = Client().to_client()
    flwr.client.start_client(server_address=address, root_certificates=root, client=client)
