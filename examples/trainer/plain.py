"""Logistic regression on a node's rows, in Python without any package."""

import math

import choir

FEATURES = 22  # of deploy/local/shop.yaml: one for each number, boolean and category


@choir.predictor
def logits(model, x):
    return [model["bias"][0] + sum(w * v for w, v in zip(model["weight"], row)) for row in x]


@choir.trainer
def train(model, rows, task):
    if task.input != [FEATURES]:
        raise ValueError(f"rows have {task.input[0]} features; set FEATURES, and save the model again")
    for epoch in range(task.epochs):
        for x, y in rows:
            errors = [((1 + math.tanh(z / 2)) / 2 - label) / len(y) for z, label in zip(logits(model, x), y)]
            gradients = {"weight": [sum(e * v for e, v in zip(errors, column)) for column in zip(*x)],
                         "bias": [sum(errors)]}
            for name, values in model.items():
                for i, more in enumerate(task.correction(name, values)):  # of fedprox or scaffold
                    values[i] -= task.learning_rate * (gradients[name][i] + more)


choir.serve({"weight": [0] * FEATURES, "bias": [0]})
