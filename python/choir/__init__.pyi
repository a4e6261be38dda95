"""The types of __init__.py, which is also the single file examples/trainer/choir.py."""

import socket
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeVar

from typing_extensions import TypeAlias

from ._simulate import SimulationError as SimulationError
from ._simulate import simulate as simulate
from ._strategy import Server as Server
from ._strategy import Update as Update
from ._strategy import serve_strategy as serve_strategy

_Settings: TypeAlias = dict[str, Any]  # strings, numbers and booleans
_Train = TypeVar("_Train", bound=Callable[[Any, Any, Task], object])
_Predict = TypeVar("_Predict", bound=Callable[[Any, Any], object])
_Evaluate = TypeVar("_Evaluate", bound=Callable[[Any, Task], tuple[int, int | None, float]])
_Score = TypeVar("_Score", bound=Callable[[Any, Any, list[str]], tuple[Any, Any]])
_Generate = TypeVar("_Generate", bound=Callable[[Any, Any, Task], Iterable[str] | None])

PROTOCOL: int

def trainer(function: _Train) -> _Train: ...
def predictor(function: _Predict) -> _Predict: ...
def evaluator(function: _Evaluate) -> _Evaluate: ...
def scorer(function: _Score) -> _Score: ...
def generator(function: _Generate) -> _Generate: ...
def serve(model: object = None, example: object = None, *, start: object = None, freeze: bool = True) -> None: ...
def launch(script: str) -> None: ...

class Task:
    node: str
    job: str
    loss: str
    round: int
    seed: int
    epochs: int
    batch: int
    rows: int
    input: list[int]
    texts: Sequence[Mapping[str, Any]]
    outputs: int
    learning_rate: float
    mu: float
    deadline: float
    shift: str | None
    steps: int
    local_steps: int
    worker: int
    workers: int
    state: dict[Any, Any]
    corrected: bool
    settings: _Settings
    node_settings: _Settings
    metrics: dict[str, Any]
    messages: list[dict[str, str]] | None
    max_tokens: int
    temperature: float
    top_p: float
    finish: str
    prompt_tokens: int
    reply_tokens: int
    _stream: _Stream
    _partition: dict[str, Any]
    _indices_read: bool
    @property
    def rounds(self) -> int: ...
    @property
    def indices(self) -> Any: ...
    @property
    def test_indices(self) -> Any: ...
    def __init__(self, request: Mapping[str, object]) -> None: ...
    def correction(self, name: str, values: Any) -> Any: ...

class Rows:
    dataset: range
    drop_last: bool
    def __len__(self) -> int: ...
    def __iter__(self) -> Iterator[tuple[Any, Any]]: ...

# The rest is for the package's own modules.

_Arrays: TypeAlias = dict[str, Any]
_Measured: TypeAlias = tuple[int, float | None, float]

_given: dict[str, Callable[..., Any]]
_NO_START: str

class _Wire:
    def __init__(self, connection: socket.socket) -> None: ...
    def send(self, head: Mapping[str, object], body: bytes = b"") -> None: ...
    def receive(self) -> tuple[dict[str, Any], bytearray]: ...

class _Stream:
    stopped: bool
    def send(self, piece: str) -> None: ...

def _end_with(connection: socket.socket) -> None: ...
def _hello(request: Mapping[str, Any]) -> dict[str, Any]: ...

class _File:
    heads: dict[str, Any]
    trained: list[str]
    frozen: dict[str, str]
    adapter: dict[str, Any] | None
    @staticmethod
    def open(path: str) -> _File: ...
    def numpy(self, name: str) -> Any: ...
    def check(self, tensors: _Arrays) -> None: ...

class _Tensors:
    model: Any
    state: bytes
    _verified: dict[str, str] | None
    def __init__(self, model: object) -> None: ...
    def prepare(self) -> None: ...
    def tensors(self) -> _Arrays: ...
    def describe(self, example: object) -> dict[str, Any] | None: ...
    def save(self, path: str, example: object) -> None: ...
    def load(self, file: _File, task: Task) -> None: ...
    def train(self, file: _File, rows: Rows | None, task: Task) -> int | None: ...
    def evaluate(self, task: Task) -> _Measured: ...
    def predict(self, x: Any) -> bytes: ...

class _Base:
    SETTINGS: tuple[str, ...]
    VOCABULARIES: tuple[str, ...]
    name: str
    folder: str
    def __init__(self, name: str, folder: str) -> None: ...
    @staticmethod
    def find(name: str, revision: str | None = None) -> str | None: ...
    @staticmethod
    def first(folder: str, files: Iterable[str]) -> list[str]: ...
    @staticmethod
    def weights(folder: str) -> list[str]: ...
    def check(self, adapter: Mapping[str, Any]) -> None: ...

class _Peft(_Tensors):
    _base: _Base
    _config: Any
    _adapter: dict[str, str]
    def __init__(self, model: object, base: _Base | None = None) -> None: ...
    def _write(self, path: str, tensors: _Arrays) -> None: ...

def _settings(config: object) -> dict[str, Any]: ...
def _differences(config: object, job: Mapping[str, Any]) -> Iterator[tuple[str, Any, Any]]: ...

class _Accuracy(float): ...

class _Flower(_Tensors):
    _start: object
    def __init__(self, client: object, start: object = None) -> None: ...
    def _client(self, task: Task) -> Any: ...
    def _partition(self, task: Task) -> dict[str, Any]: ...

def _arrays(start: object) -> _Arrays: ...
def _arrays_in(file: _File) -> _Arrays: ...
def _listed(file: _File, tensors: _Arrays) -> list[Any]: ...
