"""python3 backend.py CHOIR: runs ONNX's backend tests of single operators through a choir binary.

A test's first input becomes one row, and its other inputs become constants. choir imports the
graph and exports its own layers, and onnxruntime runs these. Each test is right, refused or wrong;
a wrong one fails the command. It needs onnx and onnxruntime.
"""

import collections
import subprocess
import sys
import tempfile
import warnings
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import onnxruntime
from onnx import TensorProto, helper, numpy_helper
from onnx.backend.test.case.node import collect_testcases

FACTOR = 2  # of the last node, which gives the network a parameter and keeps a final sigmoid


def applies(case: Any) -> bool:
    """Whether the test has dense tensors, and computes from floats without chance."""
    inputs, outputs = case.data_sets[0]
    tensors = all(isinstance(x, (np.ndarray, np.generic)) for x in [*inputs, outputs[0]])
    return bool(tensors and inputs and inputs[0].dtype == np.float32 and inputs[0].size and outputs[0].size)


def as_network(case: Any) -> tuple[onnx.ModelProto, np.ndarray]:
    """Returns the test's graph for one row or image, and that example as choir reads it."""
    old, (x, *others) = case.model.graph, case.data_sets[0][0]
    image = x.ndim == 4 and x.shape[0] == 1 and x.shape[1] <= x.shape[3]
    constants = {v.name: np.asarray(c) for v, c in zip(old.input[1:], others, strict=False)}
    constants |= {"t.in": np.array(x.shape, "int64"), "t.out": np.array([1, -1]), "t.factor": np.array(FACTOR, "f")}
    nodes = [
        helper.make_node("Reshape", ["t.x", "t.in"], [old.input[0].name]),
        *old.node,
        helper.make_node("Cast", [old.output[0].name], ["t.floats"], to=TensorProto.FLOAT),
        helper.make_node("Reshape", ["t.floats", "t.out"], ["t.row"]),
        helper.make_node("Mul", ["t.row", "t.factor"], ["t.y"]),
    ]
    graph = helper.make_graph(
        nodes,
        case.name,
        [helper.make_tensor_value_info("t.x", TensorProto.FLOAT, x.shape if image else [1, x.size])],
        [helper.make_tensor_value_info("t.y", TensorProto.FLOAT, None)],
        [*old.initializer, *(numpy_helper.from_array(c, name) for name, c in constants.items())],
    )
    opsets = list(case.model.opset_import)
    if all(opset.domain for opset in opsets):
        opsets.append(helper.make_opsetid("", 17))
    return helper.make_model(graph, opset_imports=opsets), x.transpose(0, 2, 3, 1) if image else x.reshape(1, -1)


def judge(choir: str, case: Any, folder: Path) -> tuple[str, str]:
    model, example = as_network(case)
    given, own = folder / "given.onnx", folder / "own.onnx"
    onnx.save(model, given)
    command = [choir, "model", "export", str(given), "--format", "onnx", "--to", str(own), "--force"]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        crashed = "goroutine" in done.stderr or "report this as a bug" in done.stderr
        return "wrong" if crashed else "refused", done.stderr.split("graph: ")[-1].split(";")[0].strip()
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    got = onnxruntime.InferenceSession(own, options).run(["output"], {"input": example})[0].ravel() / FACTOR
    want = np.asarray(case.data_sets[0][1][0]).astype("f").ravel()
    same = got.shape == want.shape and np.allclose(got, want, rtol=1e-3, atol=1e-5, equal_nan=True)
    return "right" if same else "wrong", ""


def main() -> None:
    warnings.simplefilter("ignore")
    count: collections.Counter[str] = collections.Counter()
    with tempfile.TemporaryDirectory() as folder:
        for case in filter(applies, collect_testcases()):
            verdict, why = judge(sys.argv[1], case, Path(folder))
            count[verdict] += 1
            print(verdict, case.name, why)
    print(", ".join(f"{count[verdict]} {verdict}" for verdict in ["right", "refused", "wrong"]))
    raise SystemExit(count["wrong"] > 0)


if __name__ == "__main__":
    main()
