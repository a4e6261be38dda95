"""Prints the nanoseconds that onnxruntime takes for one row of an ONNX file, on one thread.

The rows are those of the JSON file beside it, which the importers' test scripts write. Inputs and outputs are bound
beforehand. The time of a graph that does nothing is subtracted: that removes Python's overhead, and also onnxruntime's
own for a call.
"""
import argparse
import base64
import json
from pathlib import Path

import numpy as np
import onnxruntime
from onnxruntime_loop import median_ns


def field(number: int, value: bytes) -> bytes:
    """Encodes a short field of a protocol buffer."""
    return bytes([number << 3 | 2, len(value)]) + value


def idle_graph() -> bytes:
    """Returns y = Identity(x) for float32, in IR version 8 and opset 13."""
    floats = field(2, field(1, b"\x08\x01"))
    node = field(1, b"x") + field(2, b"y") + field(4, b"Identity")
    graph = field(1, node) + field(2, b"idle") + field(11, field(1, b"x") + floats) + field(12, field(1, b"y") + floats)
    return b"\x08\x08" + field(7, graph) + field(8, b"\x10\x0d")


def rows_of(path: Path) -> np.ndarray:
    rows = {key.lower(): v for key, v in json.loads(path.with_suffix(".json").read_text()).items()}["rows"]
    if isinstance(rows, str):
        return np.frombuffer(base64.b64decode(rows), np.float32)
    return np.array(rows, np.float32)


def row_ns(file: bytes, rows: np.ndarray) -> float:
    """Predicts the rows in turn, each in a run of its own."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    options.log_severity_level = 3
    session = onnxruntime.InferenceSession(file, options, providers=["CPUExecutionProvider"])
    (source,), result = session.get_inputs(), session.get_outputs()[-1]
    bindings = []
    for row in rows.reshape(-1, 1, *source.shape[1:]):
        bindings.append(session.io_binding())
        bindings[-1].bind_cpu_input(source.name, row)
        bindings[-1].bind_output(result.name)

    def predict() -> None:
        for binding in bindings:
            session.run_with_iobinding(binding)

    return median_ns(predict) / len(bindings)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", type=Path)
    path = parser.parse_args().file
    print(round(row_ns(path.read_bytes(), rows_of(path)) - row_ns(idle_graph(), np.zeros(64, np.float32))))


if __name__ == "__main__":
    main()
