"""Compare two models by what `choir model compress -o json` measured of them.

    python ratios.py teacher.json served.json
"""

import json
import sys
from pathlib import Path


def measured(path: str) -> tuple[int, float, float]:
    model = json.loads(Path(path).read_text())["variants"][0]
    size, seconds, accuracy = model["bytes"], model["latency_seconds"], 100 * model["metrics"]["accuracy"]
    print(f"{Path(path).stem:8} {size:9,} bytes {seconds * 1e6:6.1f} µs {accuracy:6.2f} %")
    return size, seconds, accuracy


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    teacher, served = measured(sys.argv[1]), measured(sys.argv[2])
    print(f"{teacher[0] / served[0]:.1f} × smaller, {teacher[1] / served[1]:.1f} × faster, ", end="")
    print(f"{served[2] - teacher[2]:+.2f} points")
