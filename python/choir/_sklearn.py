"""scikit-learn's linear models and perceptrons with partial_fit as trainers.

Both are dense layers, and their tensors have PyTorch's layout, so nodes serve them without Python.
"""

import argparse
import math
import sys
from typing import Any

import numpy as np
from sklearn.base import clone, is_classifier, is_regressor
from sklearn.neural_network import MLPClassifier, MLPRegressor

from . import Rows, Task, _File, _given, _Tensors

ACTIVATIONS = {"relu": "relu", "tanh": "tanh", "logistic": "sigmoid"}  # in choir's terms


class Estimator(_Tensors):
    """Each request gets a new clone, so that no optimiser's state passes from one node to another."""

    def __init__(self, estimator: Any) -> None:
        super().__init__(estimator)
        self.given, self.name = estimator, type(estimator).__name__
        self.perceptron = isinstance(estimator, (MLPClassifier, MLPRegressor))
        self.outputs = 0  # that the job wants
        linear = any(kind.__name__ == "BaseSGD" for kind in type(estimator).__mro__)
        if not (self.perceptron or linear) or not (is_classifier(estimator) or is_regressor(estimator)):
            sys.exit(f"choir cannot average {self.name}; use a linear model or an MLP that has "
                     "partial_fit, such as SGDClassifier or MLPRegressor")
        for key in "average", "early_stopping":
            if getattr(estimator, key, False):
                sys.exit(f"choir cannot average {self.name} with {key}; set {key}=False")
        if self.perceptron and (estimator.solver == "lbfgs" or getattr(estimator, "loss", "") == "poisson"):
            sys.exit(f"choir cannot train {self.name} with lbfgs or a poisson loss; use the default solver and loss")

    def fitted(self) -> bool:
        return hasattr(self.given, "coefs_" if self.perceptron else "coef_")

    def begin(self, features: int, classes: int) -> None:
        """Makes a clone whose tensors exist, by one step on rows of zeros."""
        self.model, y = clone(self.given), np.arange(classes)
        if is_classifier(self.model):
            labels = self.given.classes_ if self.fitted() and "train" in _given else y  # a script's own data
            self.model.partial_fit(np.zeros((len(labels), features)), labels, classes=labels)
        else:
            self.model.partial_fit(np.zeros((1, features)), [0])
        if self.perceptron:
            del self.model._optimizer  # partial_fit makes a new one
        else:
            self.model.intercept_[...] = 0

    def tensors(self) -> dict[str, Any]:
        """Returns views of the estimator's arrays."""
        m = self.model
        weights = [w.T for w in m.coefs_] if self.perceptron else [np.atleast_2d(m.coef_)]
        layers = zip(weights, m.intercepts_ if self.perceptron else [m.intercept_], strict=False)
        return {f"dense{i}.{name}": values for i, layer in enumerate(layers, 1)
                for name, values in zip(("weight", "bias"), layer, strict=False)}

    def describe(self, example: object) -> dict[str, Any] | None:
        if "predict" in _given:
            return None
        layers: list[dict[str, Any]] = []
        for name, values in self.tensors().items():
            if name.endswith(".bias"):
                if layers and self.model.activation in ACTIVATIONS:
                    layers[-1]["activation"] = ACTIVATIONS[self.model.activation]
                layers.append({"name": name.removesuffix(".bias"), "kind": "dense", "units": len(values)})
        return {"layers": [{"name": "flatten", "kind": "flatten"}, *layers]}

    def save(self, path: str, example: object) -> None:
        flags = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        flags.add_argument("--features", type=int, default=0)
        flags.add_argument("--classes", type=int, default=2)
        said = flags.parse_known_args()[0]
        if not self.fitted():
            if said.features < 1 or said.classes < 2:
                sys.exit(f"{self.name} is not fitted, so --save needs --features N, "
                         "and also --classes N if there are more than two classes")
            self.begin(said.features, said.classes)
        super().save(path, example)

    def load(self, file: _File, task: Task) -> None:
        depth = 1 + (np.size(self.given.hidden_layer_sizes) if self.perceptron else 0)
        try:
            features = file.numpy("dense1.weight").shape[1]
            units = len(file.numpy(f"dense{depth}.bias"))
        except KeyError as error:
            raise ValueError(f"only the trainer has tensor {error.args[0]}; save the model again") from None
        if task.rows:
            self.check_rows(task, features, units)
        self.begin(features, max(units, 2))
        file.check(self.tensors())
        for name, values in self.tensors().items():
            values[...] = file.numpy(name)
        self.outputs = task.outputs

    def check_rows(self, task: Task, features: int, units: int) -> None:
        if task.texts:
            raise ValueError(f"{self.name} cannot read text; set an encoder for column {task.texts[0]['name']}")
        classes = task.loss in ("logistic", "softmax")
        if classes != is_classifier(self.given):
            raise ValueError(f"the job's label needs a {'classifier' if classes else 'regressor'}, not {self.name}")
        if not classes and task.outputs != 1:
            raise ValueError(f"the job needs {task.outputs} outputs, but {self.name} has only one; "
                             "remove quantiles from the job")
        if (math.prod(task.input), max(task.outputs, 2)) != (features, max(units, 2)):
            flags = f"--features {math.prod(task.input)}" + (f" --classes {max(task.outputs, 2)}" if classes else "")
            raise ValueError(f"the model does not fit the job's rows; save it again with {flags}")

    def train(self, file: _File, rows: Rows | None, task: Task) -> int | None:
        if rows is None or "train" in _given:
            return super().train(file, rows, task)
        if not self.perceptron:  # the schedule of its rate goes on from round to round
            passes, batches = divmod(task.epochs * len(rows), math.ceil(task.rows / task.batch))
            self.model.t_ = 1.0 + max(task.round - 1, 0) * (passes * task.rows + batches * task.batch)
        for _ in range(task.epochs):
            for x, y in rows:
                self.model.partial_fit(flat(x), y.astype("int64" if is_classifier(self.model) else "float64"))
        return None

    def predict(self, x: Any) -> bytes:
        if "predict" in _given:
            return super().predict(x)
        x, tensors = flat(x), list(self.tensors().values())
        for i in range(0, len(tensors), 2):
            x = (activated(x, self.model.activation) if i else x) @ tensors[i].T + tensors[i + 1]
        if (x.shape[1], self.outputs) == (1, 2):  # scikit-learn has one logit for two classes
            x = np.hstack([np.zeros_like(x), x])
        return x.astype("float32").tobytes()


def flat(x: Any) -> Any:
    """Returns rows of numbers. An image's channels come first, as nodes expect of a trainer's layers."""
    return (x.transpose(0, 3, 1, 2) if x.ndim == 4 else x).reshape(len(x), -1).astype("float64")


def activated(x: Any, name: str) -> Any:
    if name == "logistic":
        return (1 + np.tanh(x / 2)) / 2
    return np.maximum(x, 0) if name == "relu" else np.tanh(x) if name == "tanh" else x
