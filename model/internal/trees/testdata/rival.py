"""rival.py FILE COLUMNS HELD TREES DEPTH BINS RATE: times XGBoost on one thread.

FILE has rows of float32, each ending with its label. The last HELD rows are predicted.
Prints the CPU seconds of training and of predicting, the log loss, and the version.
"""
import sys
import time

import numpy as np
import xgboost


def main(file: str, columns: int, held: int, trees: int, depth: int, bins: int, rate: float) -> None:
    rows = np.fromfile(file, np.float32).reshape(-1, columns + 1)
    x, y = np.ascontiguousarray(rows[:, :-1]), np.ascontiguousarray(rows[:, -1])
    start = time.process_time()
    matrix = xgboost.QuantileDMatrix(x[:-held], y[:-held], max_bin=bins, nthread=1)
    model = xgboost.train({"objective": "binary:logistic", "tree_method": "hist", "nthread": 1,
                           "max_depth": depth, "max_bin": bins, "eta": rate,
                           "colsample_bylevel": 0.7}, matrix, trees)
    training, predicting = time.process_time() - start, float("inf")
    for _ in range(3):
        start = time.process_time()
        z = model.inplace_predict(x[-held:], predict_type="margin")
        predicting = min(predicting, time.process_time() - start)
    print(training, predicting, np.mean(np.logaddexp(0, z) - z * y[-held:]), xgboost.__version__)


if __name__ == "__main__":
    width, last, count, levels, cuts = map(int, sys.argv[2:7])
    main(sys.argv[1], width, last, count, levels, cuts, float(sys.argv[7]))
