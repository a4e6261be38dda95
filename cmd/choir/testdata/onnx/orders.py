"""Makes orders.onnx, a perceptron with BatchNorm for the orders of TestLife. It needs torch.

The model has never seen an order's way make a difference, so a federation can improve it.
"""

import torch
from torch import nn


def main() -> None:
    torch.manual_seed(1)
    body = nn.Sequential(nn.Linear(3, 128), nn.BatchNorm1d(128), nn.ReLU(), nn.Linear(128, 96), nn.ReLU())
    net = nn.Sequential()
    net.add_module("body", body)
    net.add_module("head", nn.Linear(96, 1))
    x = torch.cat([torch.rand(500, 2), torch.randint(4, (500, 1))], 1)
    optimiser = torch.optim.Adam(net.parameters(), 0.001)
    for _ in range(30):
        optimiser.zero_grad()
        nn.functional.mse_loss(net(x)[:, 0], x[:, 0] - x[:, 1]).backward()
        optimiser.step()
    torch.onnx.export(net.eval(), (x[:2],), "orders.onnx", dynamo=False, input_names=["row"],
                      dynamic_axes={"row": {0: "rows"}})


if __name__ == "__main__":
    main()
