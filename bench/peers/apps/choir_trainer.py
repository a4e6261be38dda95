"""choir's trainer. With --save FILE it writes the first model."""

import sys
from typing import Any

import choir
import numpy as np
import work


@choir.trainer
def train(model: Any, rows: Any, task: Any) -> int:
    weights = np.asarray(model["w"])
    weights[:] = work.train(weights, task.round - 1) if "--rounded" in sys.argv else work.train(weights)
    return 1


choir.serve({"w": work.first()} if "--save" in sys.argv else None)
