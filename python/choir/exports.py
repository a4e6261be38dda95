"""Feeds a graph of `choir model export --format onnx` with raw values. This file needs numpy.

    session = onnxruntime.InferenceSession("visit.onnx")
    session.run(["probability"], feed(session, [{"pages": 14, "question": "Where is my parcel?"}]))
"""

import base64
import json
import math
import numbers
import re
import warnings
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from .hashing import folded_category, folded_id, hashed_id, text_ids, tidy

Column = Mapping[str, Any]

_TYPES = {"tensor(float)": np.float32, "tensor(int64)": np.int64, "tensor(bool)": np.bool_, "tensor(string)": object}
_RAW_KINDS = ("numeric", "boolean", "category")
_BOOLEANS = {"true": 1, "1": 1, "1.0": 1, "false": 0, "0": 0, "0.0": 0}


def feed(session: Any, rows: Any) -> dict[str, Any]:
    """Returns the inputs of an onnxruntime session for rows: a data frame, or mappings by column name.

    A value that is absent, None, NaN or empty is missing. A history is a list, the oldest id first.
    A column with oneOf, filled, duration or since takes its derived value: a bool or a number.
    ValueError names a value that the graph cannot take.
    """
    model = json.loads(session.get_modelmeta().custom_metadata_map.get("choir", "{}"))
    schema = model.get("schema", {})
    columns = {column["name"]: {**column, "foldIds": schema.get("foldIds")} for column in schema.get("columns", [])}
    if any(wanted.name not in columns for wanted in session.get_inputs()):
        raise ValueError("the graph does not have one input per column; feed supports only choir's tabular exports")
    rows = rows.to_dict("records") if hasattr(rows, "to_dict") else list(rows)
    strange = {name for row in rows for name in row} - columns.keys() - set(schema.get("ignore", []))
    if strange:
        raise ValueError(f"the model has no column {', '.join(sorted(map(str, strange)))}")
    history = [name for name, column in columns.items() if column.get("fromHistory")]
    absent = ", ".join(name for name in history if any(name not in row for row in rows))
    if absent:
        warnings.warn(f"history features are absent; pass {absent} (None if unknown), or use a node", stacklevel=2)
    flags = _false_if_missing(schema, base64.b64decode(model.get("statistics", "")))
    flags += [name for name, column in columns.items() if column.get("filled")]
    rows = [{**row, **{name: False for name in flags if _missing(row.get(name))}} for row in rows]
    return {wanted.name: _input(wanted, columns, rows) for wanted in session.get_inputs()}


def _false_if_missing(schema: Mapping[str, Any], statistics: bytes) -> list[str]:
    """Returns the boolean columns in which the model reads a missing value as false.

    Statistics are varints. Version 1 has standard inputs, and the others name theirs. In version 3 the sums are
    followed by the model's own values for gaps, each behind its column's place among the raw inputs.
    """
    gaps: dict[int, int] = {}
    if statistics.startswith(b"\x03\x03raw"):
        varints = re.findall(rb"[\x80-\xff]*[\x00-\x7f]", statistics[5:])
        sums, *rest = (sum((byte & 127) << 7 * i for i, byte in enumerate(varint)) for varint in varints)
        gaps = {rest[i]: rest[i + 1] for i in range(sums + 1, len(rest), 2)}
    elif not statistics.startswith((b"\x01", b"\x02\x03raw")):
        return []
    raw = [c for c in schema["columns"] if c["kind"] in _RAW_KINDS and c["name"] != schema["label"]]
    return [c["name"] for at, c in enumerate(raw) if c["kind"] == "boolean" and not (c.get("required") or gaps.get(at))]


def _input(wanted: Any, columns: Mapping[str, Column], rows: list[Mapping[str, Any]]) -> Any:
    column, values = columns[wanted.name], []
    read = _reader(column, columns, wanted.type)
    for number, row in enumerate(rows, 1):
        value = row.get(wanted.name)
        try:
            if _missing(value) and column.get("required"):
                raise ValueError("the value is missing")
            if _missing(value) and "part" in column and not _missing(row.get(column["of"])):
                raise ValueError(f"pass the {column['part']} of {column['of']}; the graph cannot parse times")
            if not _missing(value) and not _is_derived(column, value):
                raise ValueError(f"{value!r} is a raw cell; pass the derived bool or number")
            values.append(read(None if _missing(value) else value))
        except (TypeError, ValueError) as error:
            raise ValueError(f"row {number}: input {wanted.name}: {error}") from None
    return np.array(values, _TYPES[wanted.type]).reshape(len(rows), column.get("length", 1))


def _is_derived(column: Column, value: Any) -> bool:
    """Returns False for a raw cell that could be mistaken for its derived value, such as the rating 1."""
    if "oneOf" in column:
        return isinstance(value, (bool, np.bool_))
    return "since" not in column or float(value) < 1e7


def _reader(column: Column, columns: Mapping[str, Column], onnx_type: str) -> Callable[[Any], Any]:
    """Returns the function that makes the graph's input of a value, or of None."""
    if column["kind"] == "numeric":
        return lambda value: math.nan if value is None else float(value)
    if column["kind"] == "boolean":
        return lambda value: _boolean(value, onnx_type)
    if column["kind"] == "category":
        words, place = [""] + column["categories"], _places(column)
        return lambda value: words[place(value)]
    if column["kind"] == "text":
        return lambda value: text_ids(_spelt(value), column)
    if column["kind"] == "id":
        return _ids(column)
    return _histories(column, columns.get(column.get("of", ""), {}))


def _boolean(value: Any, onnx_type: str) -> float:
    if value is None and onnx_type == "tensor(bool)":
        raise ValueError("the value is missing; export the model with --missing-booleans")
    if value is not None and _spelt(value).lower() not in _BOOLEANS:
        raise ValueError(f"{value!r} is not true or false")
    return math.nan if value is None else _BOOLEANS[_spelt(value).lower()]


def _places(column: Column) -> Callable[[Any], int]:
    """Returns the function that finds a value in a column's list: from 1, or 0."""
    places = {tidy(word): place for place, word in enumerate(column["categories"], 1)}
    folded = folded_category if column.get("kind") == "category" else folded_id
    return lambda value: places.get(_spelt(value)) or places.get(folded(_spelt(value)), 0)


def _ids(column: Column) -> Callable[[Any], int]:
    def number(value: Any) -> int:
        x = 0.0 if value is None else float(value)
        known = column.get("min", 0) <= x <= column.get("max", math.inf)
        if not x.is_integer() or not known and not column.get("min"):  # if ids begin at 0, none can be missing
            raise ValueError(f"{value!r} is not one of the column's ids")
        return int(x) if known else 0

    if column.get("hashed") and column["foldIds"]:
        return lambda value: hashed_id(folded_id(_spelt(value)), column)
    if column.get("hashed"):
        return lambda value: hashed_id(_spelt(value), column)
    return _places(column) if "categories" in column else number


def _histories(column: Column, of: Column) -> Callable[[Any], list[int]]:
    named = of.get("hashed") or "categories" in of
    number, length = _ids(of if named else {}), column["length"]

    def history(value: Any) -> list[int]:
        items = [] if value is None else value.split() if isinstance(value, str) else list(value)
        ids = [i for i in map(number, items) if i or not named]
        if 0 in ids:
            raise ValueError("ids in a sequence must be at least 1")
        return ([0] * length + ids)[-length:]

    return history


def _missing(value: Any) -> bool:
    if isinstance(value, str):
        return not tidy(value)
    if isinstance(value, numbers.Real):
        return math.isnan(value)
    return value is None or type(value).__name__ in ("NAType", "NaTType")  # those of pandas


def _spelt(value: Any) -> str:
    """Returns a value as a node spells it: 205.0 is 205."""
    if isinstance(value, (float, np.floating)) and float(value).is_integer():
        if abs(value) >= 2**53:
            raise ValueError(f"{value!r} may have lost digits as a float; pass it as an integer or a string")
        return str(int(value))
    return "" if value is None else tidy(str(value))
