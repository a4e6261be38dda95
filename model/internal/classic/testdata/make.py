"""Writes trees and linear models as ONNX files, each with rows and onnxruntime's answers.

    python make.py .             the tiny ones that `go test` reads
    python make.py DIR --full    full-size ones, for TestFullSize

Needs scikit-learn, xgboost, lightgbm, skl2onnx, onnxmltools and onnxruntime.
"""
import json
import sys
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import lightgbm
import numpy as np
import onnx
import onnxmltools
import onnxruntime
import skl2onnx
import xgboost
from onnx import helper, numpy_helper
from onnxmltools.convert.common.data_types import FloatTensorType as BoosterInput
from skl2onnx.common.data_types import FloatTensorType, StringTensorType
from sklearn import ensemble, linear_model, tree
from sklearn.calibration import CalibratedClassifierCV
from sklearn.compose import ColumnTransformer
from sklearn.decomposition import PCA
from sklearn.impute import SimpleImputer
from sklearn.neural_network import MLPClassifier, MLPRegressor
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import (
    Binarizer,
    MinMaxScaler,
    OneHotEncoder,
    OrdinalEncoder,
    PowerTransformer,
    StandardScaler,
)
from sklearn.svm import LinearSVC

FULL = "--full" in sys.argv
ROWS, WIDTH, CHECKED = (4000, 20, 300) if FULL else (200, 4, 24)
BOOSTED = {"n_estimators": 300 if FULL else 3, "max_depth": 6 if FULL else 2, "random_state": 0}
BAGGED = {"n_estimators": 100 if FULL else 2, "max_depth": None if FULL else 3, "random_state": 0}
CITIES = ["ulm", "bonn", "jena", "kiel"]  # the schema's order, which is not scikit-learn's

rng = np.random.default_rng(0)
WHOLE = (rng.normal(size=(ROWS, WIDTH)) * 2 + 1).round(1).astype(np.float32)
WHOLE[:, 3] = rng.integers(len(CITIES), size=ROWS)
HOLED = np.where(rng.random(WHOLE.shape) < .15, np.nan, WHOLE).astype(np.float32)
NUMBER = WHOLE[:, 0] * (WHOLE[:, 1] > 1) + WHOLE[:, 2] + 3 * (WHOLE[:, 3] % 2) + rng.normal(size=ROWS)
LABELS = {"number": NUMBER, "two": (NUMBER > 3).astype(int), "three": np.digitize(NUMBER, [1, 4])}
LABELS["words"] = np.array(["low", "mid", "high"])[LABELS["three"]]
Case = tuple[str, onnx.ModelProto, np.ndarray]


def learn(model: Any, label: str, x: np.ndarray = WHOLE, **options: Any) -> onnx.ModelProto:
    model.fit(x, LABELS[label])
    return skl2onnx.to_onnx(model, x[:1], options=options or None)


def scikit_trees() -> Iterator[Case]:
    depth = {"max_depth": BAGGED["max_depth"], "random_state": 0}
    hist = {"max_iter": BOOSTED["n_estimators"], "max_depth": BOOSTED["max_depth"]}
    few = BOOSTED | {"n_estimators": 30} if FULL else BOOSTED  # these learn slowly
    yield "tree-words", learn(tree.DecisionTreeClassifier(**depth), "words"), WHOLE
    yield "tree-number", learn(tree.DecisionTreeRegressor(**depth), "number"), WHOLE
    yield "forest-two", learn(ensemble.RandomForestClassifier(**BAGGED), "two"), WHOLE
    yield "forest-three", learn(ensemble.RandomForestClassifier(**BAGGED), "three", HOLED,
                                zipmap=False), HOLED
    yield "extra-number", learn(ensemble.ExtraTreesRegressor(**BAGGED), "number"), WHOLE
    yield "extra-two", learn(ensemble.ExtraTreesClassifier(**BAGGED), "two", zipmap=False), WHOLE
    for label in "two", "three":
        yield f"boosting-{label}", learn(ensemble.GradientBoostingClassifier(**few), label), WHOLE
        yield f"hist-{label}", learn(ensemble.HistGradientBoostingClassifier(**hist), label,
                                     HOLED), HOLED
    yield "boosting-number", learn(ensemble.GradientBoostingRegressor(**few), "number"), WHOLE
    yield "scaled-two", learn(make_pipeline(MinMaxScaler(), ensemble.RandomForestClassifier(
        **BAGGED)), "two"), WHOLE
    yield "boosting-scores", learn(ensemble.GradientBoostingClassifier(**few), "two",
                                   raw_scores=True), WHOLE
    yield "hist-number", learn(ensemble.HistGradientBoostingRegressor(**hist), "number", HOLED), HOLED


def boosters() -> Iterator[Case]:
    types = [("input", BoosterInput([None, WIDTH]))]
    for label in "two", "three", "number":
        number, y = label == "number", LABELS[label]
        xgb = xgboost.XGBRegressor if number else xgboost.XGBClassifier
        fitted = xgb(n_jobs=1, **BOOSTED).fit(HOLED, y)
        yield f"xgboost-{label}", onnxmltools.convert_xgboost(fitted, initial_types=types), HOLED
        lgb = lightgbm.LGBMRegressor if number else lightgbm.LGBMClassifier
        light = lgb(n_jobs=1, verbose=-1, min_data_per_group=5, cat_smooth=1, max_cat_to_onehot=1,
                    **BOOSTED).fit(HOLED, y, categorical_feature=[3])
        yield f"lightgbm-{label}", onnxmltools.convert_lightgbm(light, initial_types=types), HOLED
    bagged = lightgbm.LGBMClassifier(boosting_type="rf", subsample=.5, subsample_freq=1, n_jobs=1,
                                     verbose=-1, **BOOSTED).fit(HOLED, LABELS["two"])
    # Only positive votes, which onnxruntime may take for probabilities.
    lopsided = xgboost.XGBClassifier(n_jobs=1, n_estimators=2, max_depth=1, base_score=.01)
    lopsided.fit(HOLED, LABELS["two"])
    yield "positive-two", onnxmltools.convert_xgboost(lopsided, initial_types=types), HOLED
    rate = xgboost.XGBRegressor(objective="reg:logistic", n_jobs=1, **BOOSTED).fit(HOLED, LABELS["two"])
    yield "rate-number", onnxmltools.convert_xgboost(rate, initial_types=types), HOLED
    counts = lightgbm.LGBMRegressor(objective="poisson", n_jobs=1, verbose=-1, **BOOSTED)
    counts.fit(HOLED, abs(NUMBER))
    yield "poisson-number", onnxmltools.convert_lightgbm(counts, initial_types=types), HOLED
    # The converter divides these probabilities by 100.
    yield "refused-bagged", onnxmltools.convert_lightgbm(bagged, initial_types=types), HOLED


def linear() -> Iterator[Case]:
    logistic = linear_model.LogisticRegression
    yield "logistic-two", learn(logistic(), "two"), WHOLE
    yield "logistic-words", learn(make_pipeline(StandardScaler(), logistic()), "words"), WHOLE
    yield "sgd-two", learn(make_pipeline(MinMaxScaler(), linear_model.SGDClassifier(
        "log_loss", alpha=.01, random_state=0)), "two"), WHOLE
    yield "sgd-three", learn(linear_model.SGDClassifier("log_loss", alpha=.1, random_state=0),
                             "three"), WHOLE
    yield "hinge-scores", learn(linear_model.SGDClassifier(random_state=0), "two"), WHOLE
    yield "ridge-scores", learn(linear_model.RidgeClassifier(), "two"), WHOLE
    yield "refused-steps", learn(make_pipeline(Binarizer(), PowerTransformer(), logistic()), "two"), WHOLE
    yield "ridge-number", learn(make_pipeline(StandardScaler(), linear_model.Ridge()), "number"), WHOLE
    yield "linear-number", learn(linear_model.LinearRegression(), "number"), WHOLE


def pipelines() -> Iterator[Case]:
    """One input for each column; x3 holds strings."""
    for name, last, label, x in [
        ("columns-forest", ensemble.RandomForestClassifier(**BAGGED), "words", HOLED),
        ("columns-logistic", linear_model.LogisticRegression(), "three", WHOLE),
        ("imputer-two", linear_model.LogisticRegression(), "two", HOLED),
    ]:
        fill = [SimpleImputer()] if x is HOLED else []
        frame = columns(x)
        numbers = [i for i in range(WIDTH) if i != 3]
        model = make_pipeline(ColumnTransformer([
            ("city", OneHotEncoder(handle_unknown="ignore", categories=[sorted(CITIES)]), [3]),
            ("numbers", make_pipeline(*fill, StandardScaler()), numbers[::-1]),
        ]), last).fit(np.hstack(list(frame.values())), LABELS[label])
        types = [(key, (StringTensorType if key == "x3" else FloatTensorType)([None, 1]))
                 for key in frame]
        yield name, skl2onnx.convert_sklearn(model, initial_types=types), x


def further() -> Iterator[Case]:
    """Several layers, links and calibration."""
    logistic, forest = linear_model.LogisticRegression, ensemble.RandomForestClassifier(**BAGGED)
    for label, activation in ("two", "relu"), ("words", "logistic"), ("number", "tanh"):
        make = MLPRegressor if label == "number" else MLPClassifier
        net = make(hidden_layer_sizes=(5, 3), activation=activation, random_state=0)
        yield f"perceptron-{label}", learn(make_pipeline(SimpleImputer(), net), label, HOLED), HOLED
    yield "rotated-two", learn(make_pipeline(PCA(3, whiten=True), StandardScaler(), logistic()), "two"), WHOLE
    yield "refused-rotated", learn(make_pipeline(PCA(2), forest), "two"), WHOLE
    for name, model in [("calibrated-forest", CalibratedClassifierCV(forest, cv=3)),
                        ("calibrated-linear", CalibratedClassifierCV(LinearSVC(), cv=3)),
                        ("calibrated-once", CalibratedClassifierCV(forest, cv=2, ensemble=False))]:
        yield f"{name}-two", learn(model, "two"), WHOLE
    yield "refused-isotonic", learn(CalibratedClassifierCV(LinearSVC(), method="isotonic", cv=2), "two"), WHOLE
    counts = make_pipeline(StandardScaler(), SimpleImputer(strategy="constant", fill_value=-3),
                           linear_model.PoissonRegressor()).fit(HOLED, abs(NUMBER))
    yield "counts-number", skl2onnx.to_onnx(counts, HOLED[:1]), HOLED
    tweedie = xgboost.XGBRegressor(objective="reg:tweedie", n_jobs=1, **BOOSTED).fit(HOLED, abs(NUMBER))
    yield "tweedie-number", onnxmltools.convert_xgboost(
        tweedie, initial_types=[("input", BoosterInput([None, WIDTH]))]), HOLED


def words() -> Iterator[Case]:
    """Encoders of the strings in x3, which has gaps."""
    frame = columns(HOLED)
    types = [(key, (StringTensorType if key == "x3" else FloatTensorType)([None, 1])) for key in frame]
    constant = SimpleImputer(missing_values="", strategy="constant", fill_value="none")
    frequent = SimpleImputer(missing_values="", strategy="most_frequent")
    for name, steps, last in [
        ("filled-forest", [constant, OneHotEncoder()], ensemble.RandomForestClassifier(**BAGGED)),
        ("filled-ordinal", [frequent, OrdinalEncoder()], linear_model.LogisticRegression()),
        ("gaps-perceptron", [OneHotEncoder(drop="first")], MLPClassifier((4,), random_state=0)),
    ]:
        model = make_pipeline(ColumnTransformer([
            ("city", make_pipeline(*steps), [3]),
            ("numbers", SimpleImputer(strategy="median"), [i for i in range(WIDTH) if i != 3]),
        ]), last).fit(np.hstack(list(frame.values())), LABELS["two"])
        yield f"{name}-two", skl2onnx.convert_sklearn(model, initial_types=types), HOLED


def columns(x: np.ndarray) -> dict[str, np.ndarray]:
    named = {f"x{i}": x[:, i:i + 1] for i in range(WIDTH)}
    named["x3"] = np.array([["" if np.isnan(v) else CITIES[int(v)]] for v in x[:, 3]], object)
    return named


def newer() -> Iterator[Case]:
    """The operator TreeEnsemble, which no converter writes yet, with every kind of split."""
    def floats(*v: float) -> onnx.TensorProto:
        return numpy_helper.from_array(np.array(v, np.float32))

    node = helper.make_node(
        "TreeEnsemble", ["X"], ["Y"], domain="ai.onnx.ml", n_targets=1, aggregate_function=0,
        tree_roots=[0, 3], nodes_modes=numpy_helper.from_array(np.arange(7, dtype=np.uint8)),
        nodes_featureids=[0, 3, 3, 3, 3, 3, 3], nodes_splits=floats(1, 2, 1, 2, 0, 2, 0),
        nodes_truenodeids=[1, 0, 2, 4, 4, 6, 7], nodes_trueleafs=[0, 1, 1, 0, 1, 0, 1],
        nodes_falsenodeids=[2, 1, 3, 5, 5, 6, 8], nodes_falseleafs=[0, 1, 1, 0, 1, 1, 1],
        nodes_missing_value_tracks_true=[1, 0, 1, 0, 0, 0, 1],
        membership_values=floats(1, 3, np.nan), leaf_targetids=[0] * 9,
        leaf_weights=floats(*(1.5 ** np.arange(9))))
    x, y = (helper.make_tensor_value_info(name, onnx.TensorProto.FLOAT, [None, width])
            for name, width in [("X", WIDTH), ("Y", 1)])
    yield "newer-number", helper.make_model(
        helper.make_graph([node], "newer", [x], [y]), ir_version=10,
        opset_imports=[helper.make_opsetid("ai.onnx.ml", 5), helper.make_opsetid("", 21)]), HOLED


def write(folder: Path, name: str, model: onnx.ModelProto, x: np.ndarray) -> None:
    file, x = model.SerializeToString(), x[:CHECKED]
    session = onnxruntime.InferenceSession(file)
    inputs = session.get_inputs()
    out = session.run(None, {inputs[0].name: x} if len(inputs) == 1 else columns(x))[-1]
    classes = []
    if isinstance(out, list):  # of ZipMap
        classes = [str(key) for key in out[0]]
        out = np.array([list(row.values()) for row in out], np.float32)
    (folder / f"{name}.onnx").write_bytes(file)
    (folder / f"{name}.json").write_text(json.dumps({
        "rows": [[None if np.isnan(v) else float(str(v)) for v in row] for row in x],
        "answers": [[float(str(v)) for v in row] for row in out.reshape(len(x), -1)],
        "classes": classes}, separators=(",", ":")))


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    onnxruntime.set_default_logger_severity(3)
    Path(sys.argv[1]).mkdir(parents=True, exist_ok=True)
    for cases in boosters, linear, newer, pipelines, scikit_trees, further, words:
        for case in cases():
            write(Path(sys.argv[1]), *case)
