"""A convolutional network for Fashion-MNIST in PyTorch. The lines for choir are marked."""

import torch
from torch import nn

import choir  # choir

torch.manual_seed(0)
net = nn.Sequential(
    nn.Conv2d(1, 32, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
    nn.Conv2d(32, 64, 5, padding=2), nn.ReLU(), nn.MaxPool2d(2),
    nn.Flatten(), nn.Linear(64 * 7 * 7, 512), nn.ReLU(), nn.Linear(512, 10),
)
for layer in net:
    if hasattr(layer, "weight"):
        nn.init.xavier_uniform_(layer.weight)
        nn.init.zeros_(layer.bias)


@choir.trainer  # choir
def train(model, rows, task):  # choir: rows replace the DataLoader
    optimiser = torch.optim.SGD(model.parameters(), lr=task.learning_rate)  # choir
    for epoch in range(task.epochs):  # choir
        for images, labels in rows:  # choir
            optimiser.zero_grad()
            nn.functional.cross_entropy(model(images), labels).backward()
            optimiser.step()


choir.serve(net, example=torch.zeros(1, 1, 28, 28))  # choir: in place of calling train
