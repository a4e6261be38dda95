"""Runs `choir simulate sweep` from Python, and reads its CSV files as records."""

import contextlib
import csv
import json
import operator
import os
import shutil
import site
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Literal

# Columns that are text even if they look like numbers.
_TEXT = {"setup", "name", "model_digest", "diverged", "skipped", "warnings"}
_FREE_FORM = ("settings.", "strategy.settings.", "trainer.settings.")


class SimulationError(RuntimeError):
    """choir could not finish every run. `records` has the results of those that it finished."""

    def __init__(self, message: str, records: Iterable[dict[str, Any]] = ()) -> None:
        super().__init__(message)
        self.records = list(records)


def simulate(
    experiment: str | os.PathLike[str] | Mapping[str, Any],
    overrides: Mapping[str, Any] | None = None,
    *,
    grid: Mapping[str, Iterable[Any]] | None = None,
    variants: Iterable[Mapping[str, Any]] = (),
    seeds: Iterable[int] | None = None,
    out: str | os.PathLike[str] | None = None,
    per: Literal["round", "run"] = "round",
    progress: bool = True,
    flags: Iterable[str] = (),
) -> list[dict[str, Any]]:
    """Runs an experiment, and returns one record per run and round, or per run, for pandas.DataFrame.

        choir.simulate("quick", {"rounds": 10}, grid={"local.epochs": [1, 2]}, seeds=range(3))

    `experiment` is a built-in name, a file, or a dict whose paths are relative to the working directory.
    `overrides`, `grid` and `variants` are the flags --set, --grid and --list of `choir simulate sweep`, and `flags`
    passes any others. With `out`, the runs and the report are kept, and the same call resumes an interrupted one.

    A run that diverges causes a warning. Any other failure raises SimulationError after the remaining runs.
    """
    if per not in ("round", "run"):
        raise ValueError(f"per is {per!r}; expected 'round' or 'run'")
    axes = {key: _items(f"grid[{key!r}]", values) for key, values in (grid or {}).items()}
    # Without --shard, a task of a Slurm array would silently return only some of the runs.
    command = [_binary(), "simulate", "sweep", "--output=json", "--shard=0/1", *flags]
    command += [f"--set={key}={_text(key, value)}" for key, value in (overrides or {}).items()]
    command += [f"--grid={key}=" + ",".join(_listed(key, v) for v in values) for key, values in axes.items()]
    command += ["--list=" + ",".join(f"{key}={_listed(key, v[key])}" for key in v) for v in variants]
    if seeds is not None:
        command.append("--seeds=" + ",".join(str(operator.index(seed)) for seed in _items("seeds", seeds)))

    with contextlib.ExitStack() as stack:
        directory = Path(out or stack.enter_context(tempfile.TemporaryDirectory(prefix="choir-"))).expanduser()
        if isinstance(experiment, Mapping):
            # choir resolves paths against the file's directory.
            handle, path = tempfile.mkstemp(prefix=".experiment-", suffix=".yaml", dir=".")
            stack.callback(os.remove, path)
            with open(handle, "w", encoding="utf-8") as file:
                file.write(_json({"name": "experiment", **experiment}))
            experiment = os.path.basename(path)
        summary, message = _run([*command, f"--out={directory}", "--", os.fspath(experiment)], progress)
        if not summary.get("done"):  # any CSV files are those of an earlier sweep
            raise SimulationError(message)
        records = runs = _read(directory / "results.csv", axes)
        if per == "round":
            reasons = {(r["setup"], r["seed"]): r["diverged"] for r in runs}
            records = [{**r, "diverged": reasons[r["setup"], r["seed"]]} for r in _read(directory / "rounds.csv", axes)]

    if len(summary["failed"]) > sum(bool(run["diverged"]) for run in runs):
        raise SimulationError(message, records)
    for text in summary["warnings"] + [f"{f['cell']}: {f['reason']}" for f in summary["failed"]]:
        warnings.warn(text, RuntimeWarning, stacklevel=2)
    return records


def _binary() -> str:
    name = os.environ.get("CHOIR") or "choir"
    path = shutil.which(name)
    if path is None:
        raise SimulationError(f"cannot find the program {name}; add it to PATH, or set the variable CHOIR to its path")
    return path


def _items(name: str, values: Iterable[Any]) -> list[Any]:
    items = list(values) if isinstance(values, Iterable) and not isinstance(values, (str, Mapping)) else []
    if not items:
        raise ValueError(f"{name} is {values!r}; expected a list with at least one value")
    return items


def _json(value: Any) -> str:
    def plain(v: Any) -> Any:
        if isinstance(v, os.PathLike):
            return os.fspath(v)
        if isinstance(v, Mapping):
            return dict(v)
        if isinstance(v, range) or getattr(v, "ndim", 0) > 0:
            return list(v)
        if hasattr(v, "item"):  # str keeps float32(0.1) from becoming 0.10000000149
            return float(str(v)) if getattr(v, "dtype", None) == "float32" else v.item()
        raise TypeError(f"a setting cannot be a {type(v).__name__}: {v!r}")

    return json.dumps(value, default=plain, ensure_ascii=False, allow_nan=False)


def _text(key: str, value: Any) -> str:
    """Formats a flag's value. choir takes its own text settings literally, and parses all others as YAML."""
    literal = isinstance(value, (str, os.PathLike)) and not key.startswith(_FREE_FORM)
    return os.fspath(value) if literal else _json(value)


def _listed(key: str, value: Any) -> str:
    """Formats a value in a comma-separated list, which cannot quote literal text."""
    text = _text(key, value)
    if text != _json(value) and set(text) & set(",'\"[]{}"):
        raise ValueError(f"{key}: cannot sweep over {text!r}, which has a comma, quote or bracket; use overrides")
    return text


def _environment() -> dict[str, str]:
    """Lets `python3 script.py` use this interpreter and package. Jupyter does not activate a kernel's environment."""
    env, root = dict(os.environ), Path(__file__).resolve().parent.parent
    env["PATH"] = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])
    # Installed libraries must not reach a script that names another interpreter.
    if root not in [Path(p).resolve() for p in (*site.getsitepackages(), site.getusersitepackages())]:
        env["PYTHONPATH"] = os.pathsep.join(filter(None, [env.get("PYTHONPATH"), str(root)]))
    return env


def _run(command: list[str], progress: bool) -> tuple[dict[str, Any], str]:
    """Returns choir's JSON output, which is empty if the sweep did not finish, and its messages."""
    messages, status = [], ""

    def show(text: str) -> None:
        nonlocal status
        if progress:
            print(f"\r{' ' * len(status)}\r{text}" if status else text, end="", file=sys.stderr, flush=True)
            status = text.rpartition("\n")[2]

    # In its own session, choir gets one signal per interruption. A second would kill it before its checkpoint.
    with tempfile.TemporaryFile() as output, subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.PIPE, env=_environment(),
        encoding="utf-8", errors="replace", start_new_session=True,
    ) as child:
        try:
            for line in child.stderr or ():
                if line.startswith("sweep: "):  # the progress meter's label
                    show(line.rstrip())
                else:
                    messages.append(line)
                    show(line)
            child.wait()
        except BaseException:
            child.terminate()
            child.communicate()
            raise
        finally:
            child.kill()  # it is still running only after a second interruption
            show("")
        if child.returncode < 0 or not messages:
            messages.append(f"choir ended with status {child.returncode}")
        output.seek(0)
        return json.loads(output.read() or "{}"), "".join(messages).strip()


def _read(path: Path, axes: Mapping[str, list[Any]]) -> list[dict[str, Any]]:
    if not path.exists():
        raise SimulationError(f"{_binary()} wrote no {path.name}; install the version that matches this package")
    with path.open(encoding="utf-8", newline="") as file:
        records = [{key: _value(key, cell) for key, cell in row.items()} for row in csv.DictReader(file)]
    # The files omit settings that are constant, but callers group by every key of their grid.
    for key, values in json.loads(_json(axes)).items():
        if len(values) == 1:
            for record in records:
                record.setdefault(key, _value(key, _json(values[0])))
    return records


def _value(column: str, cell: str) -> Any:
    """Parses a CSV cell. Lists stay text, so that pandas can group by them."""
    if column not in _TEXT and not cell.startswith(("[", "{")):
        with contextlib.suppress(ValueError):
            return json.loads(cell)
    return cell or None
