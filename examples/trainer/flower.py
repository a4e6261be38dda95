"""A client with Flower's three methods and data of its own. Only the last line is for choir."""

import numpy as np


class Client:  # or a subclass of flwr.client.NumPyClient
    """Logistic regression on made-up points, other ones in each process."""

    def __init__(self):
        x = np.random.default_rng().normal(size=(500, 8))
        y = x @ np.arange(8) > 1
        self.train, self.test = (x[:400], y[:400]), (x[400:], y[400:])

    def get_parameters(self, config):
        return [np.zeros(8), np.zeros(1)]

    def fit(self, parameters, config):
        (weight, bias), (x, y) = parameters, self.train
        for step in range(20 * config["local_epochs"]):
            errors = 1 / (1 + np.exp(-x @ weight - bias)) - y
            weight = weight - config["lr"] * errors @ x / len(y)
            bias = bias - config["lr"] * errors.mean()
        return [weight, bias], len(y), {}

    def evaluate(self, parameters, config):
        (weight, bias), (x, y) = parameters, self.test
        z = x @ weight + bias
        return np.mean(np.logaddexp(0, z) - y * z), len(y), {"accuracy": np.mean((z > 0) == y)}


import choir; choir.serve(Client())  # in place of flwr.client.start_client
