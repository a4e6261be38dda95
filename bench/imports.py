"""Imports random pipelines and schemas with choir's command line, and compares with their own library.

    python bench/imports.py CHOIR [COUNT [FIRST_SEED]]    500 from seed 0 by default

Each model is imported with and without --answers. It then answers the validation rows, and as many that the import
never saw. A difference is silent unless the import has warned of a column that can cause it, or of a model that is no
better than chance. The exit code is 1 if any is silent, or if more than a tenth of the models are refused.

Needs pandas, scikit-learn, xgboost, lightgbm, skl2onnx and onnxmltools.
"""

import io
import json
import os
import re
import subprocess
import sys
import tempfile
import warnings
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import lightgbm
import numpy as np
import onnxmltools
import pandas as pd
import xgboost
from onnxmltools.convert.common.data_types import FloatTensorType
from skl2onnx import to_onnx
from sklearn import ensemble, linear_model, preprocessing
from sklearn.calibration import CalibratedClassifierCV
from sklearn.compose import make_column_transformer
from sklearn.decomposition import PCA
from sklearn.impute import SimpleImputer
from sklearn.neural_network import MLPClassifier, MLPRegressor
from sklearn.pipeline import make_pipeline
from sklearn.svm import LinearSVC
from threadpoolctl import threadpool_limits

TRAINED, VALIDATED, FRESH = 200, 100, 100
NUMBERS = ["Unit Price", "change"]
CITIES = ["bonn", "jena", "kiel", "trier", "ulm"]
STORES = [[101, 205, 310, 422], [1, 2, 3, 4], [0, 1, 2, 3], [7, 20, 100, 1000]]
CLASSES = ["high", "low", "mid"]
OPSETS = {"": 17, "ai.onnx.ml": 3}


@dataclass
class Case:
    """A table, and what has become of it."""

    rng: np.random.Generator
    kind: str  # of the label
    rows: pd.DataFrame
    y: Any
    stores: list[int]
    title: str = ""
    file: Path = Path("model.onnx")
    answers: Any = None
    named: bool = True  # whether the file names its columns and cities
    encodes_store: bool = False  # whether the model needs the store as a category
    loses_link: bool = False  # in skl2onnx, so that no column is at fault
    suspects: set[str] = field(default_factory=set)  # columns that can be misread

    def pick(self, *options: Any) -> Any:
        return options[self.rng.integers(len(options))]

    def fit(self, model: Any, x: Any) -> Any:
        model.fit(x[:TRAINED], self.y[:TRAINED])
        last = model.steps[-1][1] if hasattr(model, "steps") else model
        self.loses_link = isinstance(last, ensemble.HistGradientBoostingRegressor) and last.loss == "poisson"
        self.answers = (model.predict if self.kind == "numeric" else model.predict_proba)(x[TRAINED:])
        return model

    def array(self) -> Any:
        """Returns the rows as numbers: a city's place in the alphabet, and a store's code."""
        self.named = False
        self.suspects |= {"city", "store"}
        return self.rows.assign(city=self.rows["city"].map(CITIES.index, na_action="ignore")).to_numpy("float32")


def draw(seed: int) -> Case:
    """Returns rows with gaps, and a label that depends on all columns and on the gaps."""
    rng, n = np.random.default_rng(seed), TRAINED + VALIDATED + FRESH
    stores = STORES[rng.integers(len(STORES))]
    x = pd.DataFrame({
        "Unit Price": rng.lognormal(1, 0.5, n).round(2).astype("float32"),
        "change": rng.integers(-30, 31, n).astype("float32"),
        "city": pd.Series(rng.choice(CITIES, n), dtype=object),
        "store": rng.choice(stores, n).astype("float32"),
    })
    for name in x:
        x.loc[rng.random(n) < rng.choice([0, 0.15]), name] = np.nan
    score = np.log(x["Unit Price"].fillna(8)) + x["change"].fillna(25) / 30
    for name in "city", "store":
        score += rng.normal(size=6)[pd.factorize(x[name])[0]]
    score = (score - score.mean()).to_numpy() + rng.normal(0, 0.3, n)
    kind = str(rng.choice(["boolean", "boolean", "category", "numeric", "numeric"]))
    y = {"boolean": (score > 0).astype(int), "category": np.array([1, 2, 0])[pd.qcut(score, 3, labels=False)],
         "numeric": 1.0 + rng.poisson(3 * np.exp(score / 2))}[kind]
    x = x[rng.permutation(x.columns)]
    return Case(rng, kind, x, y, stores, suspects={name for name in x if x[name].isna().any()})


def estimator(c: Case) -> list[Any]:
    """Returns the last steps of a pipeline."""
    few = {"n_estimators": 3, "max_depth": 4, "random_state": 0}
    hist = {"max_iter": 4, "max_depth": 3, "learning_rate": 0.5}
    net = {"hidden_layer_sizes": c.pick((6,), (5, 3)), "activation": c.pick("relu", "tanh", "logistic"),
           "solver": "lbfgs", "max_iter": 15, "random_state": 0}
    if c.kind == "numeric":
        return list(c.pick(
            [linear_model.Ridge()], [linear_model.PoissonRegressor()], [linear_model.GammaRegressor()],
            [linear_model.TweedieRegressor(power=c.pick(0, 1.5))], [MLPRegressor(**net)],
            [PCA(3), linear_model.LinearRegression()], [ensemble.RandomForestRegressor(**few)],
            [ensemble.GradientBoostingRegressor(**few)],
            [ensemble.HistGradientBoostingRegressor(loss=c.pick("squared_error", "poisson"), **hist)]))
    logistic, forest = linear_model.LogisticRegression(), ensemble.RandomForestClassifier(**few)
    options = [[logistic], [MLPClassifier(**net)], [PCA(3, whiten=c.pick(False, True)), logistic], [forest],
               [ensemble.ExtraTreesClassifier(**few)], [ensemble.GradientBoostingClassifier(**few)],
               [ensemble.HistGradientBoostingClassifier(**hist)]]
    if c.kind == "boolean":
        options += [[CalibratedClassifierCV(inner, cv=2, ensemble=c.pick(True, False))]
                    for inner in (c.pick(LinearSVC(), logistic), forest)]
    return list(c.pick(*options))


def imputer(c: Case) -> Any:
    return SimpleImputer(strategy=c.pick("mean", "median", "most_frequent", "constant"), fill_value=-1)


def scaler(c: Case) -> Any:
    return c.pick(preprocessing.StandardScaler, preprocessing.MinMaxScaler, preprocessing.RobustScaler)()


def encoder(c: Case) -> Any:
    one_hot = preprocessing.OneHotEncoder
    return c.pick(one_hot(sparse_output=False), one_hot(sparse_output=False, handle_unknown="ignore"),
                  one_hot(sparse_output=False, drop="first"), preprocessing.OrdinalEncoder())


def pipeline(c: Case) -> None:
    """scikit-learn on a data frame."""
    x, last, words = c.rows.copy(), estimator(c), [encoder(c)]
    takes_gaps = isinstance(last[0], (ensemble.HistGradientBoostingClassifier, ensemble.HistGradientBoostingRegressor))
    if c.rng.random() < 0.4 or isinstance(words[0], preprocessing.OrdinalEncoder) and not takes_gaps:
        x["city"] = x["city"].fillna("")
        words.insert(0, SimpleImputer(missing_values="", strategy=c.pick("constant", "most_frequent"),
                                      fill_value="none"))
    c.encodes_store = c.rng.random() < 0.6
    store = [encoder(c) if c.encodes_store else scaler(c)]
    if x["store"].isna().any():
        store.insert(0, SimpleImputer(strategy="most_frequent"))
    else:
        x["store"] = x["store"].astype("int64" if c.encodes_store else "float32")
    numbers = [imputer(c), scaler(c)][::c.pick(1, 1, -1)]
    parts = [(make_pipeline(*numbers), NUMBERS), (make_pipeline(*words), ["city"]), (make_pipeline(*store), ["store"])]
    model = c.fit(make_pipeline(make_column_transformer(*(parts[i] for i in c.rng.permutation(3))), *last), x)
    c.suspects.add("store")
    c.title = "pipeline " + " ".join(type(step).__name__ for step in last)
    c.file.write_bytes(to_onnx(model, x.dropna()[:1], target_opset=OPSETS).SerializeToString())


def on_array(c: Case) -> None:
    """scikit-learn on an array. Trees that can learn from gaps sometimes do."""
    x, steps = c.array(), estimator(c)
    c.title = "array " + " ".join(type(step).__name__ for step in steps)
    if not type(steps[0]).__name__.startswith(("Hist", "RandomForest")) or c.rng.random() < 0.5:
        steps = [imputer(c), scaler(c), *steps]
    c.file.write_bytes(to_onnx(c.fit(make_pipeline(*steps), x), x[:1], target_opset=OPSETS).SerializeToString())


def booster(c: Case) -> None:
    """XGBoost or LightGBM, in its own file or through onnxmltools."""
    light, converted = c.pick(False, True), c.rng.random() < 0.3
    objective = {"boolean": ("binary:logistic", "binary"), "category": ("multi:softprob", "multiclass"),
                 "numeric": c.pick(("reg:squarederror", "regression"), ("count:poisson", "poisson"),
                                   ("reg:tweedie", "tweedie"), ("reg:gamma", "gamma"))}[c.kind][light]
    options = {"objective": objective, "n_estimators": 4, "max_depth": 3, "learning_rate": 0.5, "n_jobs": 1}
    if light:
        model = (lightgbm.LGBMRegressor if c.kind == "numeric" else lightgbm.LGBMClassifier)(
            verbose=-1, min_data_per_group=5, min_child_samples=5, **options)
    else:
        model = (xgboost.XGBRegressor if c.kind == "numeric" else xgboost.XGBClassifier)(
            enable_categorical=not converted, **options)
    c.suspects.add("store")
    c.fit(model, c.array() if converted or c.rng.random() < 0.3 else c.rows.astype({"city": "category"}))
    c.title = f"{type(model).__name__} {objective}{' as ONNX' if converted else ''}"
    if converted:
        convert = onnxmltools.convert_lightgbm if light else onnxmltools.convert_xgboost
        c.file.write_bytes(convert(model, initial_types=[("x", FloatTensorType([None, 4]))]).SerializeToString())
    else:
        c.file = Path("model.txt" if light else "model.json")
        (model.booster_ if light else model).save_model(c.file)


def written_schema(c: Case) -> dict[str, Any]:
    """Returns a schema in any order that the file allows. One in ten of the others has an order wrong."""
    cities, stores, order = CITIES, [str(s) for s in c.rng.permutation(c.stores)], list(c.rows.columns)
    mistake = "" if c.named or c.rng.random() > 0.1 else c.pick("cities", "columns")
    if c.named or mistake == "cities":
        cities = list(c.rng.permutation(cities))
    if c.named or mistake == "columns":
        order = list(c.rng.permutation(order))
    if mistake:
        c.title += f", with the {mistake} in another order"
        c.suspects |= set(order) if mistake == "columns" else set()
    number = {"kind": "numeric", "min": -2000, "max": 2000}
    category = {"kind": "category", "categories": stores}
    kinds: dict[str, Any] = {"city": {"kind": "category", "categories": cities},
                             "store": category if c.encodes_store else c.pick(category, number)}
    label: dict[str, Any] = {"boolean": {"kind": "boolean"}, "numeric": number,
                             "category": {"kind": "category", "categories": CLASSES}}
    columns = [{"name": name, **kinds.get(name, number)} for name in order]
    return {"name": "m", "unit": "row", "label": "y", "columns": [*columns, {"name": "y", **label[c.kind]}]}


def run(choir: str, *args: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([choir, *args], capture_output=True, text=True, check=False)


def write_files(choir: str, c: Case) -> None:
    """Writes the rows as pandas does, the answers, and a drafted or written schema."""
    label = {"boolean": c.y == 1, "category": np.array(CLASSES)[c.y.astype(int) % 3], "numeric": c.y}[c.kind]
    rows = c.rows.astype({"store": c.pick("Int64", "float64")}).assign(y=label)
    rows.to_csv("all.csv", index=False)
    rows[TRAINED:].to_csv("asked.csv", index=False)  # with the label, since a row of only gaps is no row
    rows[TRAINED:TRAINED + VALIDATED].to_csv("validation.csv", index=False)
    np.save("answers.npy", c.answers[:VALIDATED])
    if c.rng.random() < 0.5:
        Path("schema.yaml").write_text(json.dumps(written_schema(c)))
    else:
        c.title += ", drafted"
        command = ["data", "schema", "--draft", "all.csv", "--label", "y"]
        draft = run(choir, *command)
        if strong := re.findall(r"column (.+): possible label leakage", draft.stderr):
            draft = run(choir, *command, *(f"--keep={name}" for name in strong))
        Path("schema.yaml").write_text(draft.stdout)


def difference(choir: str, c: Case) -> float:
    """Returns the largest error of the imported model, as a share of what is allowed."""
    done = run(choir, "predict", "model.safetensors", "asked.csv")
    if done.returncode:
        raise RuntimeError(f"{c.title}: {done.stderr}")
    scored = pd.read_csv(io.StringIO(done.stdout))
    if c.kind == "numeric":  # a number counts within the label's range
        low = -2000 if "drafted" not in c.title else 0
        return float(np.abs(scored["value"] - np.maximum(c.answers, low)).max() / (1e-3 * c.y.std()))
    names = ["probability"] if c.kind == "boolean" else [f"probability_{name}" for name in CLASSES]
    return float(np.abs(scored[names].to_numpy() - c.answers[:, -len(names):]).max() / 1e-3)


def verdict(choir: str, c: Case, *flags: str) -> tuple[str, str]:
    """Imports the model, and returns how that went, with what choir said."""
    done = run(choir, "model", "export", str(c.file), "--schema", "schema.yaml", "--validation", "validation.csv",
               "--to", "model.safetensors", "--force", *flags)
    if done.returncode and "may take another branch" in done.stderr:
        return "refused for rounded thresholds", ""
    if done.returncode:
        return "refused", done.stderr
    said = [line for line in done.stderr.splitlines() if line.startswith("warning:")]
    if difference(choir, c) <= 1:
        return "right, with a warning" if said else "right", ""
    if not c.loses_link and any(name in line.split(": ")[1] for line in said for name in c.suspects):
        return "wrong, and the column is named", ""
    if any("no better than chance" in line for line in said):
        return "wrong, and warned of as chance", ""
    return "WRONG IN SILENCE", done.stderr


def main(choir: str, count: int = 500, first: int = 0) -> int:
    tallies: dict[str, Counter[str]] = {"with --answers": Counter(), "without": Counter()}
    for seed in range(first, first + count):
        c = draw(seed)
        c.pick(pipeline, pipeline, pipeline, on_array, booster, booster)(c)
        write_files(choir, c)
        for way, flags in zip(tallies, (["--answers", "answers.npy"], []), strict=False):
            how, said = verdict(choir, c, *flags)
            tallies[way][how] += 1
            if said:
                print(f"seed {seed}, {c.title}, {way}: {how}: {' '.join(said.split())[:400]}", flush=True)
    for way, tally in tallies.items():
        print(f"{way}: " + "; ".join(f"{n} {how}" for how, n in tally.most_common()))
    wrong = any(t["WRONG IN SILENCE"] for t in tallies.values())
    return int(wrong or tallies["with --answers"]["refused"] > count / 10)


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    binary = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory() as folder, threadpool_limits(1):
        os.chdir(folder)
        sys.exit(main(binary, *map(int, sys.argv[2:])))
