"""Times one prediction in onnxruntime, on one thread and with all graph optimisations.

Standard input has {"file": PATH, "feeds": {NAME: {"type", "dims", "data"}}}. The program prints the median time in
nanoseconds. It tries run() and bound buffers, and reports the faster of the two.
"""
import json
import statistics
import sys
import time
from collections.abc import Callable

import numpy as np
import onnxruntime


def median_ns(predict: Callable[[], object], seconds: float = 0.5) -> float:
    """Calls predict for some seconds, and at least ten times."""
    times: list[int] = []
    end = time.perf_counter() + seconds
    while len(times) < 10 or time.perf_counter() < end:
        start = time.perf_counter_ns()
        predict()
        times.append(time.perf_counter_ns() - start)
    return statistics.median(times)


def main() -> None:
    case = json.load(sys.stdin)
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    session = onnxruntime.InferenceSession(case["file"], options, providers=["CPUExecutionProvider"])
    feeds = {name: np.array(f["data"], f["type"]).reshape(f["dims"]) for name, f in case["feeds"].items()}
    binding = session.io_binding()
    for name, values in feeds.items():
        binding.bind_cpu_input(name, values)
    for output in session.get_outputs():
        binding.bind_output(output.name)
    print(min(median_ns(lambda: session.run(None, feeds)), median_ns(lambda: session.run_with_iobinding(binding))))


if __name__ == "__main__":
    main()
