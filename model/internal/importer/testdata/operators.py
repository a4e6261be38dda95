"""python3 operators.py [--full] DIR: writes graphs that PyTorch's exporters do not, for the importer.

Beside each NAME.onnx it writes NAME.json, with random rows and onnxruntime's answers to them.
Without --full it makes testdata/operators; with it, DIR/random gets random chains of operators.
"""

import base64
import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime
from onnx import TensorProto, helper, numpy_helper

rng = np.random.default_rng(0)
ROWS = 4


class Graph:
    """A graph under construction. Its input x has the shape of choir's, or channels first."""

    def __init__(self, shape: list[int], opset: int = 20, first: bool = False, batch: int = 0) -> None:
        self.shape, self.opset, self.batch = shape, opset, batch
        self.rows = rng.normal(size=[ROWS, *shape]).astype("f")
        self.x = self.rows.transpose(0, 3, 1, 2) if first else self.rows
        self.nodes: list[onnx.NodeProto] = []
        self.constants: list[TensorProto] = []

    def constant(self, value: Any) -> str:
        if isinstance(value, str):
            return value
        name = f"c{len(self.constants)}"
        self.constants.append(numpy_helper.from_array(np.asarray(value), name))
        return name

    def many(self, outputs: int, op: str, *inputs: Any, **attributes: Any) -> list[str]:
        names = [f"v{len(self.nodes)}.{i}" for i in range(outputs)]
        self.nodes.append(helper.make_node(op, [self.constant(x) for x in inputs], names, **attributes))
        return names

    def __call__(self, op: str, *inputs: Any, **attributes: Any) -> str:
        return self.many(1, op, *inputs, **attributes)[0]

    def model(self, output: str) -> bytes:
        x = helper.make_tensor_value_info("x", TensorProto.FLOAT, [self.batch or "rows", *self.x.shape[1:]])
        y = helper.make_tensor_value_info(output, TensorProto.FLOAT, None)
        graph = helper.make_graph(self.nodes, "g", [x], [y], self.constants)
        opsets = [helper.make_opsetid("", self.opset)]
        return bytes(helper.make_model(graph, opset_imports=opsets, ir_version=9).SerializeToString())

    def run(self, output: str, rows: np.ndarray) -> np.ndarray:
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = 1
        options.graph_optimization_level = onnxruntime.GraphOptimizationLevel.ORT_DISABLE_ALL
        return np.asarray(onnxruntime.InferenceSession(self.model(output), options).run(None, {"x": rows})[0])

    def save(self, output: str, path: Path) -> None:
        batches = np.split(self.x, ROWS // (self.batch or ROWS))
        facts = {
            "Input": {"Shape": self.shape},
            "Rows": base64.b64encode(self.rows.astype("<f4").tobytes()).decode(),
            "Outputs": np.concatenate([self.run(output, x).ravel() for x in batches]).tolist(),
        }
        path.with_suffix(".onnx").write_bytes(self.model(output))
        path.with_suffix(".json").write_text(json.dumps(facts) + "\n")


def w(*shape: int) -> np.ndarray:
    return np.asarray(rng.normal(size=shape) / 2, "f")


def channels_last() -> tuple[Graph, str]:
    g = Graph([5, 3, 2])
    x = g("Conv", g("Transpose", "x", perm=[0, 3, 1, 2]), w(4, 1, 3, 3), group=2, strides=[2, 2], auto_pad="SAME_UPPER")
    x = g("Mul", g("Transpose", g("LeakyRelu", x), perm=[0, 2, 3, 1]), w(3, 2, 4))
    return g, g("Softmax", g("MatMul", g("Reshape", x, [0, -1]), w(24, 3)))


def other_floats() -> tuple[Graph, str]:
    g, x = Graph([3]), "x"
    for kind in [TensorProto.FLOAT16, TensorProto.BFLOAT16, TensorProto.DOUBLE]:
        for raw in [True, False]:
            name, values = f"c{len(g.constants)}", w(3, 3).astype(helper.tensor_dtype_to_np_dtype(kind))
            g.constants.append(helper.make_tensor(name, kind, [3, 3], values.tobytes() if raw else values, raw))
            x = g("MatMul", x, g("Cast", name, to=TensorProto.FLOAT))
    return g, x


def old_opset() -> tuple[Graph, str]:
    g = Graph([4], opset=10)
    a, b = g.many(2, "Split", g("Gemm", "x", w(4, 5), w(1), alpha=2.0, beta=3.0), axis=1, split=[2, 3])
    x = g("Unsqueeze", g("Concat", g("Clip", b, min=0.0, max=6.0), a, axis=1), axes=[1])
    return g, g("Softmax", g("Squeeze", g("Dropout", x, ratio=0.5), axes=[1]))


def arithmetic() -> tuple[Graph, str]:
    g = Graph([4])
    a = g("Gemm", g("Gather", "x", [3, 0, -2], axis=1), w(4, 3), w(4), transB=1)
    x = g("Sub", g("Mul", g("Gelu", a), g("Sub", w(4), a)), g("Div", "x", g("Add", w(), np.float32(3))))
    return g, g("Sigmoid", g("LayerNormalization", x, w(4), epsilon=0.1))


def one_probability() -> tuple[Graph, str]:
    g = Graph([3])
    return g, g("Gather", g("Sigmoid", g("MatMul", "x", w(3, 2))), 1, axis=1)


def sequence() -> tuple[Graph, str]:
    g = Graph([3, 2])
    steps, last = g.many(2, "RNN", g("Transpose", "x", perm=[1, 0, 2]), w(1, 4, 2), w(1, 4, 4), w(1, 8), hidden_size=4)
    steps = g("Tanh", g("MatMul", g("Squeeze", steps, [1]), w(4, 3)))
    return g, g("Concat", g("ReduceMean", steps, [0], keepdims=0), g("Squeeze", last, [0]), axis=1)


def functions() -> tuple[Graph, str]:
    g = Graph([4])
    size = g("Add", g("Abs", "x"), np.float32(0.5))
    parts = [g(op, "x") for op in ["Neg", "Exp", "Erf", "Elu", "Selu", "Softplus", "HardSigmoid"]]
    parts += [g(op, size) for op in ["Log", "Sqrt", "Reciprocal"]]
    parts += [g("Pow", size, np.float32(exponent)) for exponent in [3, -1.5]]
    parts += [g("LeakyRelu", "x", alpha=0.2), g("PRelu", "x", w(4)), g("Gelu", "x", approximate="tanh")]
    parts += [g("Clip", "x", np.float32(-0.5), np.float32(0.3)), g("Div", w(4), size)]
    return g, g("Concat", *parts, g("Sum", "x", size, w(4)), g("Min", "x", w(4), w()), g("Max", w(4), "x"), axis=1)


def comparisons() -> tuple[Graph, str]:
    g = Graph([6])
    g.x = g.rows = g.rows.round()
    other = g("Gather", "x", [5, 4, 3, 2, 1, 0], axis=1)
    masks = [g(op, "x", other) for op in ["Equal", "Greater", "GreaterOrEqual", "Less", "LessOrEqual"]]
    masks += [g("Cast", "x", to=TensorProto.BOOL), g("Not", masks[1])]
    masks += [g(op, masks[1], g("Less", np.float32(0), "x")) for op in ["And", "Or"]]
    chosen = g("Where", masks[5], g("Reciprocal", "x"), w(6))
    return g, g("Concat", *[g("Cast", mask, to=TensorProto.FLOAT) for mask in masks], chosen, axis=1)


def reductions() -> tuple[Graph, str]:
    g = Graph([3, 5])
    names = ["Sum", "SumSquare", "L1", "L2", "Max", "Min", "Mean"]
    parts = [g("Reduce" + name, "x", axes) for name in names for axes in [[1], [2], [1, 2]]]
    parts += [g("Softmax", "x", axis=1), g("LogSoftmax", "x"), g("MatMul", "x", w(5)), g("MatMul", w(2, 3), "x")]
    parts += [g("Einsum", "x", g("Tanh", "x"), equation="bij,bik->bkj")]
    return g, g("Concat", *[g("Flatten", part) for part in parts], axis=1)


def random_step(g: Graph, x: str, shape: list[int], earlier: str) -> str:
    """Applies an operator to x, which has a shape. It need not be valid."""
    rank = len(shape)
    axis, order = int(rng.integers(rank)), rng.permutation(rank).tolist()
    n, k, pad = shape[axis], int(rng.integers(1, 4)), int(rng.integers(2))
    window = {"kernel_shape": [k, k], "pads": [pad] * 4, "strides": [int(rng.integers(1, 3))] * 2}
    op = str(rng.choice(["Add", "Sub", "Mul"]))
    steps: list[Callable[[], str]] = [
        lambda: g("Transpose", x, perm=order),
        lambda: g("Reshape", x, [0, *rng.permutation(shape[1:]).tolist()]),
        lambda: g("Reshape", x, [-1, *shape[1:axis], 2, n // 2, *shape[axis + 1 :]]),
        lambda: g("Flatten", x, axis=axis),
        lambda: g("Unsqueeze", x, [axis]),
        lambda: g("Squeeze", x),
        lambda: g("Slice", x, [int(rng.integers(-n, n))], [99], [axis], [k]),
        lambda: g("Gather", x, rng.integers(-n, n, [k] * pad), axis=axis),
        lambda: g.many(2, "Split", x, axis=axis, num_outputs=2)[pad],
        lambda: g("Concat", x, earlier, axis=axis),
        lambda: g("Expand", x, [k, 1]),
        lambda: g(op, x, earlier),
        lambda: g(op, *[x, w(n, *[1] * (rank - axis - 1))][:: 1 - 2 * pad]),
        lambda: g("Mul", x, g("ReduceMean", x, order[:k])),
        lambda: g("ReduceMean", x, order[:k], keepdims=pad),
        lambda: g("Tanh", x),
        lambda: g("MatMul", x, w(shape[-1], k)),
        lambda: g("LayerNormalization", x, w(shape[-1]), w(shape[-1]), epsilon=0.1),
        lambda: g("BatchNormalization", x, *[abs(w(shape[1 % rank])) + 1 for _ in range(4)]),
        lambda: g("Conv", x, w(4, shape[1 % rank], k, k), w(4), **window),
        lambda: g("MaxPool", x, ceil_mode=int(rng.integers(2)), **window),
        lambda: g("AveragePool", x, count_include_pad=int(rng.integers(2)), **window),
        lambda: g("GlobalAveragePool", x),
        lambda: g(str(rng.choice(["ReduceSum", "ReduceL2", "ReduceMax"])), x, order[:k], keepdims=pad),
        lambda: g(op, g("ReduceSum", x, order[:k]), earlier),
        lambda: g("Div", earlier, g("Exp", g("Tanh", x))),
        lambda: g("MatMul", x, g("Transpose", earlier)),
        lambda: g("MatMul", x, g("Transpose", x, perm=order)),
        lambda: g("Where", g("Greater", x, w(shape[-1])), earlier, w()),
        lambda: g("Max", x, earlier),
        lambda: g("Softmax", x, axis=axis),
        lambda: g("GatherND", x, rng.integers(-1, 1, [2, k])),
    ]
    return steps[rng.integers(len(steps))]()


def random_graph() -> tuple[Graph, str]:
    shape = [[4], [2, 4], [4, 4, 4], [4, 2, 2], [3, 4, 1]][rng.integers(5)]
    g = Graph(shape, first=len(shape) == 3, batch=int(rng.integers(3)))
    rows, values, length = g.x[: g.batch or ROWS], ["x"], rng.integers(2, 8)
    y = rows
    while len(values) < length and y.ndim:
        nodes, constants = len(g.nodes), len(g.constants)
        x = random_step(g, values[-1], list(y.shape), values[rng.integers(len(values))])
        try:
            z = g.run(x, rows)
        except Exception:  # onnxruntime's errors have no common class
            z = np.zeros(0)
        if z.size:
            y, values = z, [*values, x]
        else:
            del g.nodes[nodes:], g.constants[constants:]
    width = int(np.prod(y.shape[1:]))
    return g, g("MatMul", g("Reshape", values[-1], [-1, width]), w(width, 2))


def main() -> None:
    onnxruntime.set_default_logger_severity(4)
    full = "--full" in sys.argv
    folder = Path(sys.argv[-1]) / ("random" if full else "")
    folder.mkdir(parents=True, exist_ok=True)
    cases = [channels_last, other_floats, old_opset, arithmetic, one_probability, sequence]
    cases += [functions, comparisons, reductions]
    for i, case in enumerate([random_graph] * 1000 if full else cases):
        g, output = case()
        g.save(output, folder / (str(i) if full else case.__name__))


if __name__ == "__main__":
    main()
