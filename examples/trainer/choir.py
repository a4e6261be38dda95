"""Lets a choir node train your model. Install choir's wheel, or copy this file beside your script.

    import choir

    @choir.trainer
    def train(model, rows, task):
        for epoch in range(task.epochs):
            for x, y in rows: ...

    choir.serve(net)    # a PyTorch module, a Keras model, a Flower client, or tensors by name

`python3 train.py --save start.safetensors` writes the file that a job starts from. A node starts
the script by itself, or connects to `python3 train.py --socket PATH`. docs/how-to/trainer.md has the rest.
This file needs only the standard library. It uses numpy and torch if the script has imported them.
Its source is python/choir/__init__.py. The package adds Flower's apps and scikit-learn's estimators.
"""

import argparse
import array
import ast
import base64
import collections
import contextlib
import functools
import gc
import hashlib
import importlib
import importlib.machinery
import importlib.util
import inspect
import io
import json
import linecache
import math
import mmap
import os
import pickle
import random
import select
import signal
import socket
import stat
import struct
import sys
import threading
import traceback
import warnings
import weakref

PROTOCOL = 1
_METRICS = 32  # most metrics of a reply
_given = {}  # the script's functions, by what they do


def trainer(function):
    """Marks function(model, rows, task), which trains in place.

    With data of its own it gets None for rows, and returns the number of its examples.
    The default is the length of task.indices.
    """
    _given["train"] = function
    return function


def predictor(function):
    """Marks function(model, x), which returns a batch's outputs. The default is model(x)."""
    _given["predict"] = function
    return function


def evaluator(function):
    """Marks function(model, task), which measures on data of the script's own.

    It returns the number of examples, how many were correct or None, and their mean loss.
    """
    _given["evaluate"] = function
    return function


def scorer(function):
    """Marks function(model, x, y), which evaluates a batch whose labels are texts.

    It returns two sequences: each row's loss sum, and the number of terms in that sum (1 to 4096).
    """
    _given["score"] = function
    return function


def generator(function):
    """Marks function(model, x, task), which yields a reply in pieces, or returns it whole.

    x is a batch of one row. The function reads task.messages, max_tokens, temperature and top_p,
    and may set task.finish, prompt_tokens and reply_tokens.
    """
    _given["generate"] = function
    return function


def serve(model=None, example=None, *, start=None, freeze=True):
    """Answers a node until it hangs up, or does what the command line says.

    Without a model it takes the script's only PyTorch module, or else the tensors of the job's file.
    A function in place of a Flower client is called with a node's name, and returns its client;
    Flower's client_fn(context) gets a context. start has the first arrays of Flower's apps and clients.
    With an example of a module's input, --save adds an ONNX graph, which releases then have.
    Parameters that require no gradient are frozen, unless freeze is False.
    """
    flags = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    flags.add_argument("--save")
    flags.add_argument("--socket")
    said = flags.parse_known_args()[0]
    if _started_with("--save") or _started_with("--socket") or _started_by_node():
        _pin_own_code(restart=True)
    elif said.socket and not _code and (code := _read_own_code()):
        _pin(code)  # a program that has added the flag itself may not expect a restart
    adapter = _adapter(model, start, freeze)
    if start is not None and not isinstance(adapter, _Flower):
        sys.exit("start is for Flower apps and clients only; other models start from their own tensors")
    if said.save:
        adapter.save(said.save, example)
    elif "CHOIR_FD" in os.environ:  # first, because a listener that switches code may add --socket again
        connection = socket.socket(fileno=int(os.environ["CHOIR_FD"]))
        _choose_code(connection)
        _answer(connection, adapter)
    elif said.socket:
        _listen(said.socket, adapter)
    else:
        sys.exit("this trainer is normally started by a choir node; "
                 "to run it manually, pass --save FILE or --socket PATH")


def launch(script):
    """Runs a trainer's script for the node on CHOIR_FD, or the saved copy that the node asks for.

    The copy also runs if the script is broken or missing.
    """
    connection = socket.socket(fileno=int(os.environ["CHOIR_FD"]))
    sys.argv[0] = script
    _switch(_saved_code(connection, script) or _read_code(script), connection)


def __getattr__(name):
    """Imports the names for simulations on first use, because this file also works alone."""
    module = {"serve_strategy": "_strategy", "Server": "_strategy", "Update": "_strategy",
              "simulate": "_simulate", "SimulationError": "_simulate"}.get(name)
    if module is None:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    _need_wheel(f"choir.{name}")
    return getattr(importlib.import_module(f".{module}", __package__), name)


class Task:
    """What a node asks for: node, job, round, rounds, seed, epochs, batch, learning_rate, mu, deadline.

    settings are the job's own, and node_settings the node's. Numbers in metrics go back.
    state is a dict that the node keeps between rounds. worker is the index of this process among
    the workers of a simulation.
    """

    node = job = loss = ""
    round = seed = epochs = batch = rows = outputs = 0
    learning_rate = mu = 0.0
    deadline = math.inf  # seconds since 1970
    shift = None
    reset = False
    summed, max_weight = (), 0  # the tensors that may go into a sum, and the greatest weight there
    texts = ()  # for each text column that keeps its texts: its name, and its place in the node's rows
    steps = 0  # set it unless torch.optim takes the steps, or there is one for each batch of each epoch
    corrected = False  # set it if the loop adds FedProx's term by itself
    local_steps = 0  # if not 0, the number of steps to take: epochs is 1, and rows has that many batches
    worker, workers = int(os.environ.get("CHOIR_WORKER", 0)), int(os.environ.get("CHOIR_WORKERS", 1))
    messages = None  # the conversation of a chat request: dicts with a role and a content
    max_tokens = prompt_tokens = reply_tokens = 0
    temperature, top_p = 0.0, 1.0  # a temperature of 0 means greedy decoding
    finish = "stop"  # why a reply ended; or "length", "prompt_too_long" or "invalid_messages"
    _stored_state = b""
    _indices_read = _rounds_read = False  # by any task of this process

    def __init__(self, request):
        self.settings, self.node_settings, self.metrics = {}, {}, {}
        self.__dict__.update(request)
        self._partition = {}
        if "indices" in request:
            numpy = sys.modules.get("numpy")
            for name in "indices", "test_indices":
                values = self.__dict__.pop(name, [])
                self._partition[name] = numpy.array(values, "int64") if numpy else values
        self._start = {}
        self._shift = _File.open(self.shift) if self.shift else None

    @property
    def rounds(self):
        """The number of the run's last planned round."""
        Task._rounds_read = True
        return vars(self).get("rounds", 0)

    @property
    def indices(self):
        """The positions of this node's training examples in the trainer's own data, in ascending order."""
        Task._indices_read = True
        return self._positions("indices")

    @property
    def test_indices(self):
        """The positions of this node's test examples: in the _test arrays, if the file has any."""
        return self._positions("test_indices")

    def _positions(self, name):
        if name not in self._partition:  # None would be a valid index of an array
            raise AttributeError(f"task.{name} exists only in an experiment with "
                                 "data: {name: trainer} and a path or a number of examples")
        return self._partition[name]

    @functools.cached_property
    def state(self):
        """The dict as this node's last training left it. Its PyTorch tensors are on the CPU."""
        return pickle.loads(self._stored_state) if self._stored_state else {}

    def correction(self, name, values):
        """Returns what the strategy adds to the gradient of a tensor that has these values now.

        Call it in each step, from the first one on. PyTorch modules get it by themselves.
        """
        self.corrected = True
        if not hasattr(values, "dtype"):
            start = self._start.setdefault(name, list(values))
            shift = self._shift.flat(name) if self._shift else [0] * len(start)
            return [self.mu * (v - s) + c for v, s, c in zip(values, start, shift)]
        if name not in self._start:
            shift = 0
            if self._shift and hasattr(values, "device") and hasattr(values, "to"):
                shift = self._shift.torch(name).to(values)
            elif self._shift:
                shift = self._shift.numpy(name)
            self._start[name] = values + 0, shift
        start, shift = self._start[name]
        return self.mu * (values - start) + shift


class _StatePickler(pickle.Pickler):
    """Stores tensors for the CPU, because the node's next round may run on another device."""

    def reducer_override(self, value):
        if "torch" not in sys.modules or type(value) is not sys.modules["torch"].Tensor:
            return NotImplemented
        copy = value.detach().to("cpu", copy=True)  # a view would store all of its base
        return copy.requires_grad_(value.requires_grad and value.is_leaf).__reduce_ex__(4)


def _encode_state(state):
    if not isinstance(state, dict):
        raise ValueError(f"task.state has type {type(state).__name__}; expected a dict")
    if not state:
        return b""
    out = io.BytesIO()
    try:
        _StatePickler(out, 4).dump(state)
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        raise ValueError(f"task.state cannot be saved: {error}; store numbers, lists, arrays, "
                         "tensors or a state_dict()") from error
    return out.getvalue()


class Rows:
    """A node's rows. Each loop over them gives batches (x, y) in a new order, as a DataLoader does.

    With task.local_steps, a loop gives exactly that many batches, in a new order for each pass.
    A column that keeps its texts gives a list of strings. If there are several, or other features,
    x is a tuple: these lists in the schema's order, and then the other features.
    If the label is a text, y is a list of strings.
    """

    drop_last = False  # set it to leave out a short last batch, unless that is the only one

    def __init__(self, wire, task, adapter):
        self._wire, self._task, self._adapter, self._epoch = wire, task, adapter, 0
        self.dataset = range(task.rows)  # for len(rows.dataset)
        self._served = 0  # batches that loops have taken under task.local_steps

    def __len__(self):
        return self._task.local_steps or self._per_pass()

    def _per_pass(self):
        whole, rest = divmod(self._task.rows, self._task.batch)
        return whole if self.drop_last and whole else whole + (rest > 0)

    def __iter__(self):
        return self._steps() if self._task.local_steps else self._pass(len(self))

    def _pass(self, batches):
        self._epoch += 1
        return self._batches(self._epoch, self._task.batch, batches)

    def _steps(self):
        per_pass = self._per_pass()
        for left in range(len(self), 0, -per_pass):
            for batch in self._pass(min(left, per_pass)):
                self._served += 1
                yield batch

    def _batches(self, epoch, size, most=None):
        for at in range(0, self._task.rows, size)[:most]:
            count = min(size, self._task.rows - at)
            self._wire.send({"read": {"epoch": epoch, "from": at, "count": count}})
            values = memoryview(self._wire.receive()[1]).cast("f")
            batch = self._with_texts if self._task.texts else self._adapter.batch
            yield batch(values, count, self._task)

    def _with_texts(self, values, count, task):
        width, numbers = task.input[0], array.array("f")
        others = width - sum(text["count"] for text in task.texts)
        parts = [[] for _ in task.texts]
        for row in range(0, count * width, width):
            at = row
            for texts, text in zip(parts, task.texts):
                numbers.extend(values[at:row + text["from"]])
                texts.append(_text(values[row + text["from"]:]))
                at = row + text["from"] + text["count"]
            numbers.extend(values[at:row + width] if others else [0])  # no library takes rows without features
        numbers.extend(values[count * width:])
        x, y = self._adapter.batch(memoryview(numbers), count, Task({"input": [others or 1], "loss": task.loss}))
        for i, text in enumerate(task.texts):
            if text.get("label"):
                y = parts.pop(i)
        parts += [x] if others else []
        return parts[0] if len(parts) == 1 else tuple(parts), y


def _text(features):
    """Returns the text in a row's features: its length in bytes, and three bytes in each number."""
    length = int(features[0])
    return b"".join(int(v).to_bytes(3, "little") for v in features[1:1 + (length + 2) // 3])[:length].decode()


# Files

# For each type of safetensors: its name in numpy and torch, and its letter in memoryview.
_TYPES = {
    "F64": ("float64", "d"), "F32": ("float32", "f"), "F16": ("float16", "H"),
    "BF16": ("bfloat16", "H"), "I64": ("int64", "q"), "I32": ("int32", "i"), "I16": ("int16", "h"),
    "I8": ("int8", "b"), "U8": ("uint8", "B"), "BOOL": ("bool", "?"),
}


class _File:
    """The tensors of a safetensors file, as views of its memory."""

    def __init__(self, memory):
        self.memory = memory
        size = struct.unpack_from("<Q", memory)[0]
        self.heads = json.loads(bytes(memory[8:8 + size]))
        about = json.loads(self.heads.pop("__metadata__", {}).get("choir.external", "{}"))
        self.personal, self.frozen = about.get("personal", []), about.get("frozen", {})
        self.types = about.get("types", {})  # of tensors that were not float32 at first
        self.adapter = about.get("adapter")  # a peft adapter's "config", and its base's "files"
        self.trained = [name for name, head in self.heads.items()
                        if head["dtype"] == "F32" and name not in self.personal]
        self._body = memoryview(memory)[8 + size:]

    @staticmethod
    def open(path):
        with open(path, "r+b") as file:
            return _File(mmap.mmap(file.fileno(), 0))

    def bytes(self, name):
        return self._body[slice(*self.heads[name]["data_offsets"])]

    def flat(self, name):
        return self.bytes(name).cast(_TYPES[self.heads[name]["dtype"]][1])

    def numpy(self, name):
        import numpy
        head = self.heads[name]
        return numpy.frombuffer(self.bytes(name), _TYPES[head["dtype"]][0]).reshape(head["shape"])

    def torch(self, name):
        import torch
        shape, kind = self.heads[name]["shape"], getattr(torch, _TYPES[self.heads[name]["dtype"]][0])
        if 0 in shape:
            return torch.empty(shape, dtype=kind)
        return torch.frombuffer(self.bytes(name), dtype=kind).reshape(shape)

    def writable(self, name: str) -> object:
        """Returns a tensor that a loop may change: an array, or without numpy a flat view."""
        return self.numpy(name) if "numpy" in sys.modules else self.flat(name)

    def near(self, name: str, device: object) -> object:
        """Returns a read-only tensor of PyTorch, which is on the device if the file has a copy there."""
        return self.torch(name)

    def check(self, tensors):
        """Raises unless the trainer has the model's tensors in the model's shapes."""
        known = {*self.heads, *self.frozen}
        loaded = {_span(tensors[name]) for name in known if name in tensors}
        for name in sorted(set(tensors) ^ known):
            if name not in tensors:
                raise ValueError(f"only the job has tensor {name}")
            if _span(tensors[name]) not in loaded:  # a file may have a tied tensor once
                raise ValueError(f"only the trainer has tensor {name}")
        for name, head in self.heads.items():
            if hasattr(tensors[name], "dtype"):
                shape, want = list(tensors[name].shape), head["shape"]
            else:
                shape, want = [len(tensors[name])], [math.prod(head["shape"])]
            if shape != want:
                raise ValueError(f"tensor {name} has shape {shape} in the trainer, but {want} in the job")
        ties = _ties(tensors)
        own = {ties.get(name, name): name for name in self.personal}
        for name in self.trained:
            if ties.get(name, name) in own:
                raise ValueError(f"tensor {name} is tied to the personal tensor "
                                 f"{own[ties.get(name, name)]}; list both in architecture.personal")


class _KeptFile(_File):
    """A private copy of a model file, from which each node of an experiment starts.

    Loops never get views of it, so they cannot change it, and the next model can reuse its memory.
    """

    def __init__(self, name: str, file: _File, previous: "_KeptFile | None") -> None:
        size = len(file.memory)
        memory = previous.memory if previous and len(previous.memory) == size else bytearray(size)
        memoryview(memory)[:] = file.memory
        super().__init__(memory)
        self.name = name
        self.initial_personal = b"".join(map(self.bytes, self.personal))
        self._copies = {}  # by name and device

    def writable(self, name: str) -> object:
        if "numpy" in sys.modules:
            return self.numpy(name).copy()
        return memoryview(bytearray(self.bytes(name))).cast(self.flat(name).format)

    def near(self, name: str, device: object) -> object:
        if name in self.personal or not _has_room(device, len(self.memory)):
            return self.torch(name)
        if (name, device) not in self._copies:
            self._copies[name, device] = self.torch(name).to(device)
        return self._copies[name, device]


@functools.cache
def _has_room(device: object, model_bytes: int) -> bool:
    """Reports whether a device is a GPU that can spare the memory for a model's copy and a sum of updates.

    They take four times the model's size, and may use a sixteenth of this worker's share of the free memory.
    """
    if device.type != "cuda":
        return False
    return 4 * model_bytes <= sys.modules["torch"].cuda.mem_get_info(device)[0] / Task.workers / 16


class _Mapping:
    """A model file that arrived as a descriptor. Successive models reuse its memory."""

    def __init__(self, descriptor: int) -> None:
        self._file = open(descriptor, "r+b", buffering=0)
        self.memory = mmap.mmap(descriptor, 0)
        self.path = f"/proc/{os.getpid()}/fd/{descriptor}"

    def is_unused(self) -> bool:
        """Returns whether no tensor is a view of the memory."""
        try:
            self.memory.resize(len(self.memory))
        except (BufferError, OSError):
            return False
        return True

    def close(self) -> None:
        """Closes the descriptor. The memory remains for as long as a view of it exists."""
        self._file.close()


def _span(tensor):
    """Returns a tensor's device, and the addresses at which its memory begins and ends."""
    if hasattr(tensor, "data_ptr") and tensor.numel():
        last = sum((n - 1) * step for n, step in zip(tensor.shape, tensor.stride()))
        begin = tensor.data_ptr()
        return str(tensor.device), begin, begin + (last + 1) * tensor.element_size()
    if hasattr(tensor, "ctypes") and tensor.size and tensor.flags.forc:
        return "cpu", tensor.ctypes.data, tensor.ctypes.data + tensor.nbytes
    return "", id(tensor), id(tensor) + 1


def _ties(tensors):
    """Maps the names of tensors that share memory to the first name among them."""
    ties, first, reach = {}, None, ("", 0)
    for (device, begin, end), name in sorted((_span(t), name) for name, t in tensors.items()):
        if (device, begin) < reach:
            ties[name] = first
        else:
            first = name
        reach = max(reach, (device, end))
    return ties


def _stored(tensor):
    """Returns the type, shape and bytes of a tensor of torch or numpy, or of a list of numbers."""
    if not hasattr(tensor, "dtype"):
        return "F32", [len(tensor)], array.array("f", tensor).tobytes()
    kind = {name: kind for kind, (name, _) in _TYPES.items()}[str(tensor.dtype).split(".")[-1]]
    shape = list(tensor.shape)
    if hasattr(tensor, "detach"):
        tensor = tensor.detach().cpu().reshape(-1).contiguous().view(sys.modules["torch"].uint8).numpy()
    return kind, shape, tensor.tobytes()


def _shape(value):
    """Returns the shape of a tensor or of a list of numbers, and None for anything else."""
    if hasattr(value, "shape"):
        return tuple(value.shape)
    is_flat = isinstance(value, (list, array.array)) and all(isinstance(v, (int, float)) for v in value)
    return (len(value),) if is_flat else None


def _same_values(a, b):
    """Reports whether two tensors of one shape are equal in float32."""
    def single(tensor):
        if hasattr(tensor, "detach"):
            return tensor.float()
        return sys.modules["numpy"].asarray(tensor, "float32") if hasattr(tensor, "dtype") else tensor

    return _stored(single(a))[2] == _stored(single(b))[2]


def _digest(tensor):
    return hashlib.sha256(_stored(tensor)[2]).hexdigest()


def _encode(tensors, about=None, ties=(), frozen=(), adapter=None, code=None):
    heads, bodies, at = {"__metadata__": dict(ties)}, [], 0  # as safetensors' save_model notes ties
    if frozen:
        heads["__metadata__"]["choir.frozen"] = json.dumps(frozen)
    if adapter:
        heads["__metadata__"]["choir.adapter"] = json.dumps(adapter, sort_keys=True)
    if code:
        heads["__metadata__"]["choir.code"] = json.dumps(code.digests(), sort_keys=True)
    if about:
        heads["__metadata__"]["choir.external"] = json.dumps(about)
    for name, tensor in tensors.items():
        kind, shape, body = _stored(tensor)
        heads[name] = {"dtype": kind, "shape": shape, "data_offsets": [at, at + len(body)]}
        bodies.append(body)
        at += len(body)
    header = json.dumps(heads).encode()
    header += b" " * (-len(header) % 8)
    return b"".join([struct.pack("<Q", len(header)), header, *bodies])


# The trainer's code


def _working_directory():
    """Returns None if the directory has been removed."""
    with contextlib.suppress(OSError):
        return os.getcwd()


def _first_directory():
    """Returns the directory in which Python started. The script may have left it already."""
    path = getattr(sys.modules["__main__"], "__file__", None) or ""
    if sys.argv and os.path.isabs(path) and path.endswith(os.sep + sys.argv[0]):
        return path[:-len(sys.argv[0])]
    return _working_directory()


def _first_arguments():
    """Returns the arguments with which Python started. The script may have changed sys.argv already."""
    spec = getattr(sys.modules["__main__"], "__spec__", None)
    name = spec.name.removesuffix(".__main__") if spec else "".join(sys.argv[:1])
    words = sys.orig_argv
    if name in words and not name.startswith("-"):
        return words[words.index(name) + 1:]
    return sys.argv[1:]


_MAIN = "__choir_main__"  # the name under which a script is imported
_START = _first_directory(), _first_arguments(), dict(os.environ)


class _Code:
    """The script, and the modules beside it that its import statements name. choir is a library.

    They are read once: from the disk, or from the base64 sources of a node's saved copy.
    """

    def __init__(self, dir, script, module=False, sources=None):
        self.dir = dir  # the script's own, or the one that holds its package
        self.script = script
        self.module = module  # started with python -m
        self.imported = set()  # top-level names
        self.sources = {}
        self.modules = {}  # by real directory and name: a file's path, or None if there is none
        self._saved = sources
        self._path = os.path.join(dir, script)
        self._beside = os.path.dirname(self._path)
        self._add(self._path)
        self._add_module(self._beside, [os.path.splitext(os.path.basename(script))[0]])
        self.modules[os.path.realpath(self._beside), _MAIN] = self._path

    def digests(self):
        return {name: hashlib.sha256(text).hexdigest() for name, text in self.sources.items()}

    def arguments(self):
        """Returns the arguments from which another process makes the same code."""
        sources = {name: base64.b64encode(text).decode() for name, text in self.sources.items()}
        return {"dir": self.dir, "script": self.script, "module": self.module, "sources": sources}

    def describe(self):
        """Returns the payload of the reply to hello."""
        return json.dumps({"files": self.digests(), **self.arguments()}).encode()

    def source(self, path):
        return self.sources[self._name(path)]

    def has_files_in(self, folder):
        return any(path and (parent + os.sep).startswith(folder + os.sep)
                   for (parent, _), path in self.modules.items())

    def _name(self, path):
        return "__main__" if path == self._path else os.path.relpath(path, self.dir).replace(os.sep, "/")

    def _exists(self, path):
        return os.path.isfile(path) if self._saved is None else self._name(path) in self._saved

    def _read(self, path):
        if self._saved is not None:
            return base64.b64decode(self._saved[self._name(path)])
        with open(path, "rb") as file:
            return file.read().replace(b"\r\n", b"\n")

    def _add(self, path):
        self.sources[self._name(path)] = self._read(path)
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                tree = ast.parse(self.source(path))
        except (SyntaxError, ValueError):  # Python reports it if the module is ever imported
            return
        package = os.path.relpath(path, self.dir).split(os.sep)[:-1]
        self._add_module(self.dir, package)
        for node in ast.walk(tree):
            if isinstance(node, ast.Import):
                for alias in node.names:
                    self._add_absolute(alias.name.split("."))
            elif isinstance(node, ast.ImportFrom):
                for alias in node.names:
                    parts = [*(node.module.split(".") if node.module else []), alias.name]
                    if not node.level:
                        self._add_absolute(parts)
                    elif node.level <= len(package):
                        self._add_module(self.dir, package[:len(package) - node.level + 1] + parts)

    def _add_absolute(self, parts):
        self.imported.add(parts[0])
        installed = os.path.basename(self.dir) in ("site-packages", "dist-packages")
        if parts[0] != "choir" and (not installed or parts[0] == self.script.split("/")[0]):
            self._add_module(self.dir, parts)
            self._add_module(self._beside, parts)

    def _add_module(self, folder, parts):
        """Adds a module and the packages that contain it, as far as they exist."""
        for part in parts:
            key = os.path.realpath(folder), part
            folder = os.path.join(folder, part)
            found = list(filter(self._exists, [os.path.join(folder, "__init__.py"), folder + ".py"]))
            self.modules.setdefault(key, found[0] if found else None)
            for path in found:
                if self._name(path) not in self.sources:
                    self._add(path)


def _read_code(path, package=None):
    """Returns the installed code of a script. It has a package if it is started with python -m."""
    path = os.path.realpath(path)
    folder = os.path.dirname(path)

    def within(root):
        return _Code(root, os.path.relpath(path, root).replace(os.sep, "/"), bool(package))

    if package:
        return within(os.path.normpath(folder + "/.." * len(package.split("."))))
    code = within(folder)
    while os.path.isfile(os.path.join(folder, "__init__.py")) and os.path.basename(folder):
        folder, name = os.path.split(folder)
        if name in code.imported:  # the script imports its own package, as Flower's apps do
            return within(folder)
    return code


def _read_own_code():
    """Returns the code on disk, or None for a notebook, python -c and choir's own trainers."""
    main = sys.modules["__main__"]
    path = getattr(main, "__file__", None)
    package = getattr(main, "__package__", None)
    if path and os.path.isfile(path) and package != "choir":
        return _read_code(path, package)
    return None


class _Loader(importlib.machinery.SourceFileLoader):
    """Loads a module from the digested source, and never from its file or cached bytecode."""

    def __init__(self, name, path, source):
        super().__init__(name, path)
        self._source = source

    def get_source(self, name):
        return importlib.util.decode_source(self._source)

    def get_code(self, name):
        code = self.source_to_code(self._source, self.path)
        # inspect, TorchScript and tracebacks read this. An entry without a time never expires.
        lines = io.StringIO(self.get_source(name)).readlines()
        linecache.cache[self.path] = len(self._source), None, lines, self.path
        return code


class _Finder(importlib.machinery.FileFinder):
    """Finds the modules of one directory as they were when the code was read."""

    def __init__(self, entry, code):
        m = importlib.machinery
        super().__init__(entry, (m.ExtensionFileLoader, m.EXTENSION_SUFFIXES),
                         (m.SourceFileLoader, m.SOURCE_SUFFIXES), (m.SourcelessFileLoader, m.BYTECODE_SUFFIXES))
        self._code = code
        self._folder = os.path.realpath(entry)

    def find_spec(self, name, target=None):
        last = name.rpartition(".")[2]
        if (self._folder, last) not in self._code.modules:
            return super().find_spec(name, target)
        path = self._code.modules[self._folder, last]
        if path:
            source = self._code.source(path)
            if name == _MAIN and os.path.realpath(sys.argv[0]) == path:
                path = os.path.abspath(sys.argv[0])  # data may lie beside a link to the script
            return importlib.util.spec_from_file_location(name, path, loader=_Loader(name, path, source))
        folder = os.path.realpath(os.path.join(self._folder, last))
        if self._code.has_files_in(folder):  # a package without __init__.py
            spec = importlib.machinery.ModuleSpec(name, None)
            spec.submodule_search_locations = [folder]
            return spec
        spec = super().find_spec(name, target)
        return None if spec and isinstance(spec.loader, importlib.machinery.SourceFileLoader) else spec


class _Call(tuple):
    """A function and its arguments. Unpickling it makes the call."""

    def __reduce__(self):
        return tuple(self)


_code = None  # what this process runs; see _pin

_LIBRARY = os.path.dirname(os.path.abspath(os.path.dirname(__file__) if __package__ else __file__))
_IMPORT_CHOIR = f"""import sys
sys.path[:] = [{_LIBRARY!r}, *filter(None, sys.path)]
import choir
del sys.path[0]
"""


def _pin(code):
    """Makes all later imports use the code, also in the workers of multiprocessing and joblib."""
    import multiprocessing.spawn
    global _code
    _code = code
    folders = {folder for folder, _ in code.modules}
    prepare = multiprocessing.spawn.get_preparation_data
    statements = _IMPORT_CHOIR + "choir._code or choir._pin(choir._Code(**arguments))"
    pin_worker = _Call((exec, (statements, {"arguments": code.arguments()})))

    def finder_for(entry):
        if os.path.realpath(entry) not in folders:
            raise ImportError
        return _Finder(entry, code)

    def prepare_worker(name):
        data = prepare(name)
        if data.pop("init_main_from_path", None):
            data["init_main_from_name"] = _MAIN
        return {**data, "choir": pin_worker}

    sys.path_hooks.insert(0, finder_for)
    sys.path_importer_cache.clear()
    multiprocessing.spawn.get_preparation_data = prepare_worker
    # joblib prepares its workers itself, but they also unpickle this before their first function.
    multiprocessing.current_process()._config["choir"] = pin_worker


def _has_run_only(code):
    """Reports whether the running script is the code's, and has imported none of its modules yet."""
    paths = {os.path.realpath(path) for path in code.modules.values() if path}
    names = {name for (_, name), path in code.modules.items() if path}
    for name, module in list(sys.modules.items()):
        if name != "__main__" and name.rpartition(".")[2] in names:
            if os.path.realpath(getattr(module, "__file__", None) or "") in paths:
                return False
    main = sys.modules["__main__"]
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe()) if frame.f_globals is vars(main)]
    with warnings.catch_warnings(), contextlib.suppress(SyntaxError, ValueError):
        warnings.simplefilter("ignore")
        compiled = _Loader(_MAIN, main.__file__, code.sources["__main__"]).get_code(_MAIN)
        return bool(frames) and frames[-1].f_code == compiled
    return False


def _started_by_node():
    return "CHOIR_FD" in os.environ and "CHOIR_WORKER" not in os.environ  # experiments ignore the digest


def _is_child_of_trainer():
    """Reports whether this process has only inherited CHOIR_FD, and marks it as the trainer if not."""
    return os.environ.setdefault("CHOIR_PID", str(os.getpid())) != str(os.getpid())


def _started_with(flag):
    return any(word.partition("=")[0] == flag for word in _START[1])


def _pin_own_code(restart):
    """Pins the installed code. If Python may have run other bytes, the script must start again."""
    code = None if _code else _read_own_code()
    if code and _has_run_only(code):
        _pin(code)
    elif code and restart:
        _switch(code)


def _switch(code, connection=None):
    """Replaces this process with one that runs the code, and answers on the connection if given."""
    import subprocess
    import tempfile
    folder, arguments, environment = _START
    if connection:
        flags = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
        flags.add_argument("--socket")
        arguments = flags.parse_known_args(arguments)[1]
        environment = {**environment, "CHOIR_FD": str(connection.fileno())}
        connection.set_inheritable(True)
    # The file has no name, so that no other process can read or replace it.
    file = open(os.memfd_create("code"), "w+") if hasattr(os, "memfd_create") else tempfile.TemporaryFile("w+")
    json.dump(code.arguments(), file)
    file.seek(0)
    os.set_inheritable(file.fileno(), True)
    sys.stdout.flush()
    if folder and folder != _working_directory():
        os.chdir(folder)
    start = f"{_IMPORT_CHOIR}choir._run({file.fileno()}, {sys.argv[0]!r})"
    options = subprocess._args_from_interpreter_flags()
    os.execve(sys.executable, [sys.executable, *options, "-c", start, *arguments], environment)


def _run(descriptor, command):
    """Runs the code that _switch has written, in the place where it was installed."""
    import runpy
    with open(descriptor) as file:
        code = _Code(**json.load(file))
    _pin(code)
    sys.argv[0] = command
    sys.path.insert(0, os.getcwd() if code.module else os.path.dirname(os.path.join(code.dir, code.script)))
    if code.dir not in sys.path:
        sys.path.append(code.dir)
    name = os.path.splitext(code.script)[0].replace("/", ".") if code.module else _MAIN
    runpy.run_module(name, run_name="__main__", alter_sys=True)


def _saved_code(connection, script):
    """Returns the copy that a node's first message asks for, or None. script is the installed one."""
    connection.setblocking(True)
    line = connection.recv(1 << 16, socket.MSG_PEEK).partition(b"\n")[0]
    if not line:
        sys.exit()
    if json.loads(line).get("do") != "switch":
        return None
    wire = _Wire(connection)
    saved = json.loads(wire.receive()[1])
    wire.send({})
    script = os.path.realpath(script)
    if script.endswith("/" + saved["script"]):
        folder = os.path.normpath(script[:-len(saved["script"])])
    else:
        folder = _code.dir if _code else saved["dir"]
    return _Code(folder, saved["script"], saved.get("module", False), saved["sources"])


def _choose_code(connection, listening=False):
    """Switches to the code that a connection needs, unless this process runs it already."""
    code = _saved_code(connection, os.path.join(_code.dir, _code.script) if _code else "")
    if not code and listening:  # the owner may have replaced files since the process started
        code = _read_own_code()
    if code and (not _code or code.sources != _code.sources):
        _switch(code, connection)


# Kinds of models


def _adapter(model, start=None, freeze=True):
    module = sys.modules["torch"].nn.Module if "torch" in sys.modules else ()
    if model is None:
        found = {m for m in vars(sys.modules["__main__"]).values()
                 if isinstance(m, module) and m.state_dict()}
        if len(found) > 1:
            sys.exit("the script defines several modules; pass the model explicitly, as in choir.serve(net)")
        model = found.pop() if found else {}
    if isinstance(model, _Tensors):
        return model
    if isinstance(model, dict):
        return _Tensors(model)
    if hasattr(model, "get_weights") and hasattr(model, "compile"):
        return _Keras(model)
    if freeze and "peft" in sys.modules and isinstance(model, sys.modules["peft"].PeftModel):
        return _Peft(model)
    if isinstance(model, module):
        return _Torch(model, freeze)
    if hasattr(model, "get_params") and not hasattr(model, "evaluate"):
        _need_wheel("a scikit-learn estimator")
        from ._sklearn import Estimator
        return Estimator(model)
    if _needs_flower(model):
        _need_wheel("a Flower ClientApp, client_fn or Client")
        from ._flower import adapter
        return adapter(model, start)
    if not callable(model) and not hasattr(model, "fit"):
        sys.exit(f"choir.serve does not support {type(model).__name__}; pass a dict of the model's tensors")
    return _Flower(model, start)


def _need_wheel(what):
    if not __package__:
        sys.exit(f"{what} needs choir's wheel; install it with pip and delete {__file__}")


def _needs_flower(model):
    """Reports whether only Flower's own classes can talk to a model."""
    if "flwr" not in sys.modules or hasattr(model, "numpy_client"):
        return False
    from flwr import client  # Flower loads its parts only when a script names them
    if isinstance(model, client.Client) or hasattr(model, "train") and hasattr(model, "query"):
        return True
    if hasattr(model, "fit") or not callable(model):
        return False
    return any(p.name in ("context", "ctx") or "Context" in str(p.annotation)
               for p in list(inspect.signature(model).parameters.values())[:1])


class _Tensors:
    """A model that is a dict: of numpy arrays, or without numpy of flat views of numbers."""

    state = b""  # what the node keeps for the job beside personal tensors
    sum = None  # a DeviceSum of an experiment's updates

    def __init__(self, model):
        self.model = model
        self._verified = None
        self._declared = dict(model) if isinstance(model, dict) else {}
        self._loaded = set()

    def prepare(self):
        """Does slow work before the reply to hello, in the process that serves the connection."""

    def inference(self):
        """Returns the context in which the model scores and generates."""
        return contextlib.nullcontext()

    def tensors(self):
        return self.model

    def describe(self, example):
        return None

    def untrained(self):
        """Returns the names of the tensors that are frozen without a pattern in the job."""
        return []

    def unused(self):
        """Returns the names of the tensors that no answer depends on."""
        return set()

    def save(self, path, example):
        tensors = self.tensors()
        code = _code or _read_own_code()
        body = _encode(tensors, self.describe(example), _ties(tensors), self.untrained(), code=code)
        with open(path, "wb") as file:
            file.write(body)

    def load(self, file, task):
        tensors = {name: file.writable(name) for name in file.heads}
        if self._declared.keys() - file.frozen.keys():
            file.check(self._declared)
        for name in self._loaded - self._declared.keys():  # of an earlier model
            self.model.pop(name, None)
        self._loaded = set(tensors)
        self.model.update(tensors)

    def unload(self) -> None:
        """Drops the views of the model's file, so that the node can reuse the file."""
        for name in self._loaded:
            self.model[name] = None

    def store_in_sum(self, file: _File, start: _File, names: list[str], weight: int) -> bool:
        """Adds the named tensors' update to self.sum and stores the others, if that is possible and quicker."""
        return False

    def store(self, file, start):
        """Writes the trained model into its file. start has the values from before training."""
        tensors = self.tensors()
        if "numpy" in sys.modules:
            tensors = {name: sys.modules["numpy"].asarray(t) for name, t in tensors.items()}
            file.check(tensors)
            for name in file.heads:
                view = file.numpy(name)
                if view.dtype == tensors[name].dtype:
                    view[...] = tensors[name]
                else:  # rounding to the model's type is not a change
                    before = start.numpy(name)
                    view[...] = before + (tensors[name] - before.astype(tensors[name].dtype))
            return
        for name in file.heads:
            view = file.flat(name)
            if len(tensors[name]) != len(view):
                raise ValueError(f"tensor {name} has {len(tensors[name])} values; expected {len(view)}")
            is_view = isinstance(tensors[name], memoryview)
            view[:] = tensors[name] if is_view else array.array(view.format, tensors[name])

    def verify_frozen(self, file):
        """Raises if a tensor that is never sent differs from that of the job's first file."""
        if file.frozen and file.frozen != self._verified:
            tensors, unused = self.tensors(), self.unused()
            for name, digest in file.frozen.items():
                if name in unused:
                    continue
                if name not in tensors or _digest(tensors[name]) != digest:
                    raise ValueError(f"frozen tensor {name} differs from the job's model file; "
                                     "load the same values and do not train it. If it is initialised "
                                     "randomly, set a seed before creating the model. If it is frozen only "
                                     "by requires_grad, use choir.serve(net, freeze=False) to send it "
                                     "with the other tensors")
            self._verified = file.frozen

    def batch(self, values, count, task):
        """Returns the features and labels of some rows."""
        width = math.prod(task.input)
        x, y = values[:count * width], values[count * width:]
        if "numpy" not in sys.modules:
            return [x[at:at + width].tolist() for at in range(0, len(x), width)], y.tolist()
        asarray = sys.modules["numpy"].asarray
        return (asarray(x).reshape(count, *task.input),
                asarray(y).astype("int64" if task.loss == "softmax" else "float32"))

    def train(self, file, rows, task):
        if "train" not in _given:
            raise ValueError("no function is decorated with @choir.trainer")
        self._verified = None  # the loop may change frozen tensors by mistake
        result = _given["train"](self.model, rows, task)
        for part in [result, *result] if isinstance(result, tuple) else [result]:
            if part is not self.model:
                self._refuse_copy(part)
        return result

    def _refuse_copy(self, returned):
        """Raises if the loop has returned weights that the model lacks, because they would be lost."""
        if hasattr(returned, "get_weights"):  # first, because Keras on PyTorch has both
            returned = returned.get_weights()
        elif hasattr(returned, "state_dict"):
            returned = returned.state_dict()
        if not isinstance(returned, (dict, list, tuple)) and not getattr(returned, "shape", ()):
            return
        tensors = self.tensors()
        if not isinstance(returned, dict):
            listed = returned if isinstance(returned, (list, tuple)) else [returned]
            if list(map(_shape, listed)) != list(map(_shape, tensors.values())):
                return
            returned = dict(zip(tensors, listed))
        for name, tensor in tensors.items():
            copy = returned.get(name)
            shape = _shape(copy)
            if shape is not None and shape == _shape(tensor) and not _same_values(copy, tensor):
                raise ValueError(f"the trainer returned a copy of the weights in which {name} differs "
                                 "from the model; train the model in place, or load the copy into it")

    def evaluate(self, task):
        return _given["evaluate"](self.model, task) if "evaluate" in _given else (0, None, 0)

    def predict(self, x):
        """Returns the outputs of a batch as bytes."""
        if "predict" not in _given and not callable(self.model):
            raise ValueError("a job with a schema needs a function decorated with @choir.predictor")
        out = _given["predict"](self.model, x) if "predict" in _given else self.model(x)
        if hasattr(out, "detach"):
            return _stored(out.float())[2]
        if "numpy" in sys.modules:
            return sys.modules["numpy"].asarray(out, "float32").tobytes()
        return _stored([v for row in out for v in (row if isinstance(row, list) else [row])])[2]


class _Torch(_Tensors):
    """A PyTorch module, on any device and in any type."""

    def __init__(self, model, freeze=True):
        super().__init__(model)
        self._freeze = freeze

    def tensors(self):
        return self.model.state_dict()

    def _parameters(self):
        """Returns the parameters by their names in the job's file."""
        return [(name, t) for name, t in self.model.state_dict(keep_vars=True).items()
                if isinstance(t, sys.modules["torch"].nn.Parameter)]

    def _frozen(self, name, file):
        return name in file.frozen

    def untrained(self):
        if not self._freeze or not any(p.requires_grad for p in self.model.parameters()):
            return []  # a loop without gradients changes parameters by itself
        return [name for name, parameter in self._parameters() if not parameter.requires_grad]

    def load(self, file, task):
        tensors = self.tensors()
        file.check(tensors)
        for name in file.heads:
            tensors[name].copy_(file.near(name, tensors[name].device))
        for name, parameter in self._parameters():
            if name in file.frozen:
                parameter.requires_grad_(False)

    def store_in_sum(self, file: _File, start: _File, names: list[str], weight: int) -> bool:
        tensors = self.tensors()
        file.check(tensors)
        device, *others = {tensors[name].device for name in names}
        if others or not __package__ or not _has_room(device, len(file.memory)):
            return False  # on a CPU, choir's own sum is quicker
        if not self.sum or self.sum.names != names:  # they can change only between rounds
            from ._device_sum import DeviceSum
            self.sum = DeviceSum({name: file.heads[name]["shape"] for name in names}, device)
        before = {name: start.near(name, device) for name in names}
        pairs = ((_in_file_type(tensors[name], before[name]), before[name]) for name in names)
        if device != self.sum.device or not self.sum.add(pairs, weight):
            return False
        self._write_tensors({name: tensors[name] for name in file.heads if name not in before}, file, start)
        return True

    def store(self, file, start):
        tensors = self.tensors()
        file.check(tensors)
        self._write_tensors({name: tensors[name] for name in file.heads}, file, start)

    @staticmethod
    def _write_tensors(tensors: dict[str, object], file: _File, start: _File) -> None:
        for name, tensor in tensors.items():
            file.torch(name).copy_(_in_file_type(tensor, start.near(name, tensor.device)))

    def batch(self, values, count, task):
        import torch
        like, values = next(self.model.parameters()), torch.frombuffer(values, dtype=torch.float32)
        split = count * math.prod(task.input)
        x, y = values[:split].reshape(count, *task.input), values[split:]
        if x.dim() == 4:
            x = x.permute(0, 3, 1, 2).contiguous()
        return x.to(like.device), (y.long() if task.loss == "softmax" else y).to(like.device)

    def train(self, file, rows, task):
        trained, names = set(file.trained), {}
        for name, parameter in self._parameters():
            if name in trained:
                names.setdefault(parameter, name)  # a tied parameter has several names
        steps = (_CorrectedSteps if task.mu or task.shift else _Steps)(names, file, task)
        self.model.train()
        self.model.zero_grad(set_to_none=True)
        with contextlib.ExitStack() as hooks:
            for hook in steps.hooks():
                hooks.enter_context(hook)
            for name, m in self.model.named_modules():
                if hasattr(m, "running_var") and self._frozen(f"{name}.running_var", file):
                    hooks.enter_context(m.register_forward_pre_hook(_keep_statistics))
            examples = super().train(file, rows, task)
        steps.finish()
        return examples

    def evaluate(self, task):
        self.model.eval()
        return super().evaluate(task)

    def inference(self):
        self.model.eval()
        return sys.modules["torch"].no_grad()

    def predict(self, x):
        with self.inference():
            return super().predict(x)

    def describe(self, example):
        import torch
        about = {}
        plain = "predict" not in _given and not any(map(_altered, self.model.modules()))
        if type(self.model) is torch.nn.Sequential and plain:
            layers = [_layer(name, m) for name, m in self.model._modules.items()]
            if None not in layers:
                about["layers"] = [layer for layer in layers if layer]
        graph = None
        if example is not None:
            graph = self._graph_of_example(example, plain)
        elif plain and not about and not self.untrained():
            graph = self._guessed_graph()
        if graph:
            about["onnx"] = base64.b64encode(graph).decode()
        return about

    def _graph_of_example(self, example, plain):
        try:
            graph, doubts = _trace(self.model, example)
        except Exception as error:
            if not any(isinstance(e, ImportError) for e in (error, error.__context__)):
                raise
            _warn(f"saved without an ONNX graph ({error}); run pip install onnx")
            return None
        if plain and not doubts:
            return graph + _ANSWERS
        why = doubts[0] if doubts else "a @choir.predictor or a hook may change the predictions"
        _warn(f"nodes will run the trainer for predictions instead of the ONNX graph: {why}")
        return graph

    def _guessed_graph(self):
        """Returns the graph of a module whose first layer tells the width of a row, or None."""
        import torch
        first = next((m for m in self.model.modules() if list(m.parameters(recurse=False))), None)
        width = getattr(first, "in_features", None) or getattr(first, "num_features", None)
        try:
            graph, doubts = _trace(self.model, torch.zeros(2, width).to(first.weight.device))
        except Exception:  # its input is something else, or the package onnx is missing
            return None
        return None if doubts else graph + _ANSWERS


def _in_file_type(trained: object, before: object) -> object:
    """Returns a trained tensor in the type of its values from before training."""
    if trained.dtype == before.dtype:
        return trained
    # Rounding to the module's type is not a change.
    return before + (trained.to(before) - before.to(trained.dtype).to(before.dtype))


# ONNX's metadata_props {"choir.answers": "true"}: the graph answers as the trainer does.
_ANSWERS = b"\x72\x15\x0a\x0dchoir.answers\x12\x04true"


def _trace(model, example):
    """Returns a module's ONNX graph, and the reasons why it may hold only for the example."""
    import torch
    inputs = example if isinstance(example, tuple) else [example]
    names = ["input"] + [f"input{i + 1}" for i in range(1, sum(map(torch.is_tensor, inputs)))]
    graph = io.BytesIO()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", torch.jit.TracerWarning)
        torch.jit.TracerWarning.ignore_lib_warnings()  # torch's own checks of shapes
        torch.onnx.export(
            model, example, graph, export_params=False, keep_initializers_as_inputs=True,
            do_constant_folding=False, input_names=names, output_names=["output"],
            dynamic_axes={name: {0: "rows"} for name in [*names, "output"]},
            **({"dynamo": False} if torch.__version__ >= "2.5" else {}))
    return graph.getvalue(), [f"{w.filename}:{w.lineno}: {w.message}" for w in caught
                              if issubclass(w.category, torch.jit.TracerWarning)]


def _warn(text):
    print(f"choir: warning: {text}", file=sys.stderr)


class _Peft(_Torch):
    """A model of peft. Its adapter's tensors have the names that they have in peft's own files."""

    def __init__(self, model, base=None):
        super().__init__(model)
        self._config = model.peft_config[model.active_adapter]
        self._base = base or _Base.of(model.get_base_model(), self._config.revision)
        state = model.state_dict()
        adapter = sys.modules["peft"].get_peft_model_state_dict(
            model, dict(state), model.active_adapter, save_embedding_layers=False)
        saved_as = {id(t): name for name, t in adapter.items()}
        self._adapter = {name: saved_as[id(t)] for name, t in state.items() if id(t) in saved_as}
        self._whole = len(self._adapter) == len(adapter)  # peft computes some of what it saves
        self._names = {name: self._adapter.get(name, name) for name in state}

    def tensors(self):
        return {self._names[name]: t for name, t in super().tensors().items() if name in self._names}

    def _parameters(self):
        return [(self._names[name], p) for name, p in super()._parameters() if name in self._names]

    def _frozen(self, name, file):
        return name not in self._names or self._names[name] in file.frozen

    def untrained(self):
        # the base's buffers are frozen, too: an adapter's file has no place for them
        return [self._names[name] for name, t in self.model.state_dict(keep_vars=True).items()
                if not t.requires_grad and name not in self._adapter]

    def unused(self):
        # peft trains a copy of each of modules_to_save, and keeps the original: a new head's is random
        return {f"{path}.original_module.{name}" for path, m in self.model.named_modules()
                if "original_module" in m._modules
                and self.model.active_adapter in m._modules.get("modules_to_save", ())
                for name in m.original_module.state_dict()}

    def describe(self, example):
        if example is not None:
            _warn("an adapter is saved without an ONNX graph; "
                  "to include one, use choir.serve(net, x, freeze=False)")

    def save(self, path, example):
        self.describe(example)
        tensors = self.tensors()
        frozen = {name: _digest(tensors.pop(name)) for name in self.untrained()}
        self._write(path, tensors, {"frozen": frozen})
        if not self._whole:
            _warn("peft cannot load this kind of adapter from choir's export")
        self._config.save_pretrained(os.path.dirname(path) or ".")

    def _write(self, path, tensors, about=None):
        adapter = {"config": _settings(self._config), "files": self._base.files}
        body = _encode(tensors, about, _ties(tensors), adapter=adapter, code=_code or _read_own_code())
        with open(path, "wb") as file:
            file.write(body)

    def load(self, file, task):
        known = {*file.heads, *file.frozen}
        if known == set(self._adapter.values()):  # peft's own file, which lacks the base
            self._names = self._adapter
        else:  # a file that was saved with freeze=False has the module's names
            self._names = {name: name if name in known else self._adapter.get(name, name)
                           for name in self.model.state_dict()}
        if file.adapter:  # before the shapes, so that an error names the cause
            self._base.check(file.adapter)
            self._check_settings(file.adapter["config"], known)
        super().load(file, task)

    def _check_settings(self, job, known):
        """Raises if the job's adapter computes another function. known names the job's tensors."""
        for name, ours, theirs in _differences(self._config, job):
            if name not in _SELECTORS or known != set(self._names.values()):
                raise ValueError(f"adapter setting {name:.60} is {ours!r:.150} in the trainer, "
                                 f"but {theirs!r:.150} in the job")


# Settings of peft that do not change the function of a trained adapter. The last two have defaults
# that look set, and matter only with another setting.
_IGNORED = {"base_model_name_or_path", "revision", "peft_version", "inference_mode", "auto_mapping",
            "runtime_config", "lora_dropout", "megatron_core", "qalora_group_size"}
# Settings that select layers. Different values can select the same ones.
_SELECTORS = {"target_modules", "exclude_modules", "modules_to_save", "layers_to_transform",
              "layers_pattern"}


def _settings(config):
    """Returns the content of peft's adapter_config.json, with sets as sorted lists."""
    return json.loads(json.dumps(config.to_dict(), default=sorted))


def _differences(config, job):
    """Yields the name and both values of each setting in which two adapters differ."""
    own = _settings(config)
    for name in sorted({*own, *job} - _IGNORED, key=lambda name: (name != "peft_type", name)):
        # A version of peft that lacks a setting behaves as the setting's default does.
        ours, theirs = own.get(name), job.get(name, getattr(type(config), name, None))
        both = ours, theirs
        unset = [value is False or value in (None, [], {}) for value in both]
        # Other initialisations, such as PiSSA, also change the base.
        initial = name.startswith("init_") and all(v in (True, False, "gaussian") for v in both)
        if ours != theirs and not (all(unset) or initial or name == "task_type" and any(unset)):
            yield name, ours, theirs


class _Base:
    """The files of an adapter's base model and tokeniser, in a folder that the trainer chose."""

    SETTINGS = ("config.json", "tokenizer_config.json", "special_tokens_map.json",
                "added_tokens.json", "chat_template.jinja")
    # transformers reads the first of each that exists. A cache may or may not have the others.
    WEIGHTS = ("model.safetensors", "model.safetensors.index.json", "pytorch_model.bin",
               "pytorch_model.bin.index.json")
    VOCABULARIES = ("tokenizer.json", "tokenizer.model", "spiece.model", "sentencepiece.bpe.model",
                    "vocab.json", "vocab.txt")

    def __init__(self, name, folder):
        self.name, self.folder, self.files = name, folder, {}
        if folder:
            vocabulary = self.first(folder, self.VOCABULARIES)
            merges = ["merges.txt"] if vocabulary == ["vocab.json"] else []
            for file in [*self.SETTINGS, *self.weights(folder), *vocabulary, *merges]:
                if self.first(folder, [file]):
                    self.files[file] = _file_digest(os.path.join(folder, file))

    @staticmethod
    def of(model, revision):
        """Returns the base that a model of transformers was loaded from."""
        name = str(getattr(model, "name_or_path", None) or "")
        commit = getattr(getattr(model, "config", None), "_commit_hash", None)  # transformers 4
        return _Base(name, _Base.find(name, commit or revision))

    @staticmethod
    def find(name, revision=None):
        """Returns a model's folder, or its snapshot in the hub's local cache, or None."""
        if os.path.isdir(name):
            return name
        if name and "huggingface_hub" in sys.modules:
            with contextlib.suppress(ValueError):  # not a name of the hub
                path = sys.modules["huggingface_hub"].try_to_load_from_cache(
                    name, "config.json", revision=revision)
                return os.path.dirname(path) if isinstance(path, str) else None
        return None

    @staticmethod
    def first(folder, files):
        """Returns a list with the first of the files that exists, or an empty list."""
        return [file for file in files if os.path.isfile(os.path.join(folder, file))][:1]

    @staticmethod
    def weights(folder):
        """Returns the names of the weights' file, or of their index and its shards."""
        files = _Base.first(folder, _Base.WEIGHTS)
        if files and files[0].endswith(".json"):
            with open(os.path.join(folder, files[0]), "rb") as index:
                files += sorted(set(json.load(index)["weight_map"].values()))
        return files

    def check(self, adapter):
        """Raises unless the job's base has the same files."""
        job = adapter.get("files") or {}
        # A script that loads no tokeniser may have been saved without the tokeniser's files.
        for file in sorted({*job, *(self.files if "tokenizer_config.json" in job else ())}):
            if job.get(file) != self.files.get(file):
                how = ("is missing from the trainer's base" if file not in self.files else
                       "differs" if file in job else "is only in the trainer's base")
                name = adapter["config"].get("base_model_name_or_path")
                raise ValueError(f"base model file {file:.60} {how}: the job's base is "
                                 f"{name!r:.120}, and the trainer's is {self.name!r:.120}; start "
                                 "the trainer with the job's base, in the same revision")


def _file_digest(path):
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    return digest.hexdigest()


def _keep_statistics(module, inputs):
    """Lets a frozen normalisation use its statistics, even if the loop calls model.train()."""
    module.training = False


def _altered(m):
    """Reports whether hooks or a replaced method may change what a module's type computes."""
    everywhere = sys.modules["torch"].nn.modules.module
    return bool(m._forward_hooks or m._forward_pre_hooks or "forward" in vars(m)
                or everywhere._global_forward_hooks or everywhere._global_forward_pre_hooks)


def _layer(name, m):
    """Returns a module as a layer of choir; {} if predictions skip it, None if choir has none."""
    def side(value):
        sides = set(value) if isinstance(value, tuple) else {value}
        return sides.pop() if len(sides) == 1 and not isinstance(value, str) else None

    kind = type(m).__name__ if type(m).__module__.startswith("torch.nn.modules") else ""
    if kind in ("Dropout", "Dropout2d", "Identity"):
        return {}
    if kind in ("ReLU", "Sigmoid", "Tanh"):
        layer = {"kind": "activation", "activation": kind.lower()}
    elif kind == "Flatten" and (m.start_dim, m.end_dim) == (1, -1):
        layer = {"kind": "flatten"}
    elif kind == "Linear":
        layer = {"kind": "dense", "units": m.out_features}
    elif kind == "Conv2d" and (m.groups, side(m.dilation), m.padding_mode) == (1, 1, "zeros"):
        layer = {"kind": "conv", "filters": m.out_channels, "kernel": side(m.kernel_size),
                 "stride": side(m.stride), "padding": side(m.padding)}
    elif kind == "MaxPool2d" and (side(m.padding), side(m.dilation), m.ceil_mode) == (0, 1, False):
        layer = {"kind": "maxpool", "kernel": side(m.kernel_size), "stride": side(m.stride)}
    else:
        return None
    return None if None in layer.values() else {"name": name, **layer}


def _numbered(arrays):
    return {str(i): a for i, a in enumerate(arrays)}


def _listed(file, tensors):
    """Returns the arrays of a numbered model with the file's values."""
    file.check(tensors)
    return [file.numpy(name).astype(a.dtype) if name in file.heads else a for name, a in tensors.items()]


class _Keras(_Tensors):
    """A model of Keras or TensorFlow. Its tensors are named 0, 1, … as get_weights lists them."""

    def tensors(self):
        return _numbered(self.model.get_weights())

    def load(self, file, task):
        self.model.set_weights(_listed(file, self.tensors()))


def _arrays(start):
    """Returns numpy arrays by name: of a function, a module, a dict, an ArrayRecord or a list."""
    if inspect.isroutine(start):
        start = start()
    if hasattr(start, "state_dict"):
        start = start.state_dict()
    elif hasattr(start, "get_weights"):
        start = start.get_weights()
    named = start if hasattr(start, "items") else _numbered(start)
    named = {name: t.detach().cpu() if hasattr(t, "detach") else t for name, t in named.items()}
    import numpy
    return {name: numpy.array(t.numpy() if hasattr(t, "numpy") else t) for name, t in named.items()}


def _arrays_in(file):
    """Returns a file's arrays, numbered ones in the order of their numbers."""
    names = sorted(file.heads, key=int if all(map(str.isdecimal, file.heads)) else str)
    return {name: file.numpy(name).astype(_TYPES[file.types.get(name, file.heads[name]["dtype"])][0])
            for name in names}


_NO_START = ("no initial model was given; pass its arrays, as in "
             "choir.serve(app, start=net) or start=[weights, bias]")


class _Flower(_Tensors):
    """An object with Flower's fit and evaluate. Its tensors are named 0, 1, …."""

    def __init__(self, client, start=None):
        super().__init__(None)  # the model is the list of arrays
        self._make = (lambda node: client) if hasattr(client, "fit") else client
        self._clients, self._start, self._first = {}, start, None

    def _client(self, task):
        node = task.node or "node-01"
        if node not in self._clients:
            self._clients[node] = self._make(node)
        return getattr(self._clients[node], "numpy_client", self._clients[node])  # of to_client()

    def _partition(self, task):
        """Returns the node's indices for the client's config."""
        return task._partition

    def _declare(self, task):
        """Returns the script's own first arrays. Without any, the job's file says what they are."""
        if self._first is None and self._start is not None:
            self._first = _numbered(_arrays(self._start).values())
        elif self._first is None:
            client = self._client(task)
            self._first = _numbered(client.get_parameters({}) if hasattr(client, "get_parameters") else [])
        return self._first

    def tensors(self):
        return _numbered(self.model)

    def save(self, path, example):
        self.model = list(self._declare(Task({})).values())
        if not self.model:
            sys.exit(_NO_START)
        super().save(path, example)

    def load(self, file, task):
        self.model = _listed(file, self._declare(task) or _numbered(_arrays_in(file).values()))

    def train(self, file, rows, task):
        config = _Config(server_round=task.round, local_epochs=task.epochs, batch_size=task.batch,
                         lr=task.learning_rate, proximal_mu=task.mu, seed=task.seed)
        if task.local_steps:
            config["local_steps"] = task.local_steps
        config.update(self._partition(task), **task.settings)
        self.model, examples, task.metrics = self._client(task).fit(self.model, config)
        task.corrected = config.mu_read and not task.shift
        return examples

    def evaluate(self, task):
        loss, examples, task.metrics = self._client(task).evaluate(
            self.model, {"server_round": task.round, **self._partition(task), **task.settings})
        accuracy = task.metrics.get("accuracy")
        return examples, None if accuracy is None else _Accuracy(accuracy), loss


class _Config(dict):
    """A Flower client's configuration, which notices whether the client reads FedProx's μ or its indices."""

    mu_read = False

    def __getitem__(self, key):
        self.mu_read |= key == "proximal_mu"
        Task._indices_read |= key == "indices"
        return super().__getitem__(key)

    def get(self, key, default=None):
        return self[key] if key in self else default


# The steps of a PyTorch loop


class _Steps:
    """Counts the optimiser steps of one training. SCAFFOLD and FedNova divide by their number."""

    def __init__(self, names, file, task):
        self._names, self._file, self._task = names, file, task  # names of the shared parameters
        self._counts = collections.Counter()  # steps by parameter
        self._active = []  # for each step() in progress: its parameters, with their groups

    def hooks(self):
        """Registers the hooks, and yields their handles."""
        import torch.optim
        module = sys.modules[torch.optim.Optimizer.__module__]
        if hasattr(module, "register_optimizer_step_pre_hook"):  # since PyTorch 2.0
            yield module.register_optimizer_step_pre_hook(self._before_step)
            yield module.register_optimizer_step_post_hook(self._after_step)

    def _before_step(self, optimiser, args, kwargs):
        # A wrapper may replace gradients or skip steps, so its inner optimiser's step is the one
        # that counts. Any other nested call, such as super().step(), is part of the outer step.
        taken = {p for outer in self._active for p in outer}
        for inner in vars(optimiser).values():
            if isinstance(inner, sys.modules["torch"].optim.Optimizer) and inner is not optimiser:
                taken.update(_groups(inner))
        self._active.append({p: group for p, group in _groups(optimiser).items()
                             if p in self._names and p.requires_grad and p not in taken})

    def _after_step(self, optimiser, args, kwargs):
        stepped = self._active.pop()
        if not getattr(optimiser, "found_inf", False):  # GradScaler lets a fused optimiser skip
            self._counts.update(stepped.keys())

    def finish(self):
        """Reports to the task, after the loop."""
        if not self._active:  # after an error in step(), later steps pass for nested ones
            self._task.steps = self._task.steps or max(self._counts.values(), default=0)


class _CorrectedSteps(_Steps):
    """Adds the strategy's correction to each shared parameter's gradient, once for each step.

    A parameter that an optimiser holds gets it inside step(): after accumulation, unscaling,
    clipping and Opacus' noise. Any other gets it in backward, because its loop steps by hand.
    """

    def __init__(self, names, file, task):
        super().__init__(names, file, task)
        self._optimisers = _optimisers()
        self._held = set()  # parameters that an optimiser holds
        self._terms = {}  # by parameter: its first values and its shift, on its device
        self._given = {}  # by parameter: whether its first correction included FedProx's term
        self._replaced = {}  # during step(): the loop's gradient, ours, and the version of ours
        # Of parameters that no optimiser holds:
        self._values = {}  # of those that have had a gradient since the last step
        self._several = set()  # those that have had more than one
        self._miscorrected = set()  # those that a manual step then changed
        self._in_grad = set()  # those whose latest correction went into .grad

    def hooks(self):
        if not hasattr(sys.modules["torch"].Tensor, "register_post_accumulate_grad_hook"):
            raise ValueError("the strategy's gradient correction needs PyTorch 2.1 or newer")
        yield from super().hooks()
        for p in self._names:
            required = p.requires_grad
            p.requires_grad_(True)  # hooks need it, and the loop may set it later
            yield p.register_hook(functools.partial(self._on_gradient, p))
            yield p.register_post_accumulate_grad_hook(self._on_accumulated)
            p.requires_grad_(required)

    def _correction(self, p):
        """Returns the terms of a parameter's correction: μ, its distance from the start, its shift."""
        task, name = self._task, self._names[p]
        if p not in self._terms:
            shift = task._shift.torch(name).to(p) if task.shift else 0
            self._terms[p] = self._file.near(name, p.device).to(p), shift
        start, shift = self._terms[p]
        mu = 0 if self._term_in_loss() else task.mu
        self._given.setdefault(p, bool(mu))
        return mu, p.detach() - start, shift

    def _left_to_loop(self, p):
        """Reports whether the loop adds all of a parameter's correction by itself."""
        return self._names[p] in self._task._start or self._term_in_loss() and not self._task.shift

    def _term_in_loss(self):
        """Reports whether the loop has set task.corrected, other than by calling task.correction."""
        return self._task.corrected and not self._task._start

    def _before_step(self, optimiser, args, kwargs):
        for p in _groups(optimiser):
            if p in self._replaced and p.grad is not self._replaced[p][1]:
                raise ValueError(f"an optimiser replaced the corrected gradient of {self._names[p]} "
                                 "before a nested step(); keep the inner optimiser in an attribute")
        if "grad_scaler" in kwargs:
            raise ValueError(f"{type(optimiser).__name__} unscales gradients in a way that would "
                             "lose the strategy's correction; use a torch.optim optimiser")
        super()._before_step(optimiser, args, kwargs)
        groups = self._active[-1]
        closure = kwargs.get("closure", args[1] if len(args) > 1 else None)
        if not callable(closure):
            self._correct(optimiser, groups)
            return None

        def corrected_closure(*args, **kwargs):
            self._restore(groups)
            loss = closure(*args, **kwargs)
            penalty = self._correct(optimiser, groups, with_penalty=loss is not None)
            return loss if loss is None else loss + penalty  # a line search needs the same objective

        if "closure" in kwargs:
            return args, {**kwargs, "closure": corrected_closure}
        return (args[0], corrected_closure, *args[2:]), kwargs

    def _after_step(self, optimiser, args, kwargs):
        self._restore(self._active[-1])
        super()._after_step(optimiser, args, kwargs)

    def _correct(self, optimiser, groups, with_penalty=False):
        """Corrects the gradients for a step. The penalty is the loss whose gradient was added."""
        scale, penalty = getattr(optimiser, "grad_scale", None), 0.0
        for p, group in groups.items():
            self._end_step(p)
            if self._left_to_loop(p):
                continue
            if p in self._in_grad and p.grad is not None:
                raise ValueError(f"the gradient of {self._names[p]} would get the strategy's "
                                 "correction twice; create the optimiser before the first backward pass")
            mu, distance, shift = self._correction(p)
            sign = -1 if group.get("maximize") else 1
            if with_penalty:
                penalty += sign * float(((mu / 2 * distance + shift) * distance).sum())
            gradient = sign * (mu * distance + shift)
            if scale is not None:  # a fused optimiser divides by GradScaler's factor itself
                gradient *= scale.to(p.device)
            if p.grad is not None:
                gradient += p.grad
            self._replaced[p] = p.grad, gradient, gradient._version
            p.grad = gradient
        return penalty

    def _restore(self, groups):
        """Gives the loop its own gradients back, unless the optimiser has cleared or changed them."""
        for p in groups.keys() & self._replaced.keys():
            own, ours, version = self._replaced.pop(p)
            if p.grad is ours and ours._version == version:
                p.grad = own

    def _on_gradient(self, p, gradient):
        if p not in self._held:
            self._held.update(q for optimiser in self._optimisers for q in _groups(optimiser))
        if p in self._held or self._left_to_loop(p):
            if p in self._in_grad and _cleared(p):
                self._in_grad.remove(p)
            if p in self._held and p in self._values and p not in self._in_grad:
                self._end_step(p)
                if self._at_start(p):  # no step has used the corrections so far
                    del self._given[p]
            return None
        if hasattr(p, "grad_sample"):
            raise ValueError(f"the Opacus gradients of {self._names[p]} lack the strategy's correction; "
                             "update the parameters with the Opacus DPOptimizer")
        if p in self._values and self._has_stepped(p):
            for q in list(self._values):
                if q not in self._in_grad or self._changed(q):
                    self._end_step(q)
        if p in self._values and not (p in self._in_grad and _cleared(p)):
            # Only the loop knows whether it takes the sum or the mean of these gradients, or no step.
            self._several.add(p)
            return None
        self._values[p] = p.detach().clone()
        self._several.discard(p)
        self._in_grad.discard(p)
        mu, distance, shift = self._correction(p)
        return mu * distance + shift + gradient

    def _has_stepped(self, p):
        """Reports whether the loop has taken a manual step since a parameter's last gradient."""
        if p in self._in_grad or p in self._several:
            return self._changed(p)
        # After autograd.grad, only the other parameters reveal a step of zero.
        return any(map(self._changed, self._values))

    def _changed(self, p):
        return not p.equal(self._values[p])

    def _at_start(self, p):
        return p.detach().cpu().equal(self._file.torch(self._names[p]).to(p.dtype))

    def _end_step(self, p):
        """Forgets a parameter's gradients, and notes if a manual step has used several."""
        if p in self._several and self._changed(p):
            self._miscorrected.add(p)
        self._several.discard(p)
        self._values.pop(p, None)

    def _on_accumulated(self, p):
        if p in self._values and p not in self._held:
            self._in_grad.add(p)

    def finish(self):
        """Raises if a parameter was trained without the correction, or with two."""
        super().finish()
        task = self._task
        if self._active:
            raise ValueError("the training loop continued after an error in step(), so later steps may lack "
                             "the strategy's correction")
        for p, name in self._names.items():
            self._end_step(p)
            if p in self._miscorrected:
                raise ValueError(f"{name} had several gradients for one step, so the strategy's "
                                 "correction is wrong; update it with a torch.optim optimiser")
            if p in self._given:
                if name in task._start or self._given[p] and self._term_in_loss():
                    raise ValueError(f"both choir and your loop added the strategy's correction to {name}; "
                                     "call task.correction or set task.corrected before the first backward pass")
            elif not self._left_to_loop(p) and (p.requires_grad or not self._given):
                if not self._at_start(p):
                    raise ValueError(f"{name} changed without the strategy's correction; use an optimiser "
                                     "on the model's own parameters, or add task.correction to the gradients")
        # GradScaler may have skipped every step.
        task.corrected = task.corrected or bool(self._given or self._held)


def _cleared(parameter):
    return parameter.grad is None or not parameter.grad.any()


def _groups(optimiser):
    """Maps an optimiser's parameters to their groups."""
    return {p: group for group in getattr(optimiser, "param_groups", ()) for p in group["params"]}


@functools.cache
def _optimisers():
    """Returns a set of all optimisers in this process, which stays current. PyTorch keeps none."""
    base = sys.modules["torch"].optim.Optimizer
    optimisers = weakref.WeakSet(o for o in gc.get_objects() if issubclass(type(o), base))
    add_param_group = base.add_param_group

    @functools.wraps(add_param_group)
    def add_and_note(self, *args, **kwargs):
        optimisers.add(self)
        return add_param_group(self, *args, **kwargs)

    base.add_param_group = add_and_note
    return optimisers


# The protocol


class _Receiver(io.RawIOBase):
    """Reads from a socket, and collects the descriptors that arrive."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self.descriptors = array.array("i")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: memoryview) -> int:
        size, messages, _, _ = self._connection.recvmsg_into([buffer], socket.CMSG_SPACE(4),
                                                             getattr(socket, "MSG_CMSG_CLOEXEC", 0))
        for level, kind, data in messages:
            if (level, kind) == (socket.SOL_SOCKET, socket.SCM_RIGHTS):
                self.descriptors.frombytes(data)
        return size


class _Wire:
    """Messages: a line of JSON, and as many bytes as its key "bytes" says."""

    def __init__(self, connection):
        self._connection = connection
        self._file = io.BufferedReader(_Receiver(connection))
        self.descriptors = self._file.raw.descriptors

    def send(self, head, body=b""):
        line = json.dumps({**head, "bytes": len(body)}, allow_nan=False)
        self._connection.sendall(line.encode() + b"\n" + body)

    def receive(self):
        line = self._file.readline()
        if not line:
            sys.exit()
        head = json.loads(line)
        body = bytearray(head["bytes"])
        if self._file.readinto(body) < len(body):
            sys.exit()
        return head, body


def _listen(path, adapter):
    """Answers each connection in a process of its own."""
    if os.path.exists(path) and stat.S_ISSOCK(os.stat(path).st_mode):
        os.remove(path)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    os.chmod(path, 0o660)
    listener.listen()
    print(f"listening on {path}", file=sys.stderr, flush=True)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while True:
        with listener.accept()[0] as connection:
            if os.fork() == 0:
                listener.close()
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                _choose_code(connection, listening=True)
                _answer(connection, adapter)


def _end_with(connection):
    """Ends the process when the node hangs up, also in the middle of a loop."""
    poll = select.poll()
    poll.register(connection, select.POLLHUP)
    poll.poll()
    os._exit(0)


def _answer(connection, adapter):
    connection.setblocking(True)
    threading.Thread(target=_end_with, args=[connection], daemon=True).start()
    wire = _Wire(connection)
    loaded = mapping = kept = None
    while True:
        request, personal = wire.receive()
        try:
            task = Task(request)
            if task.do == "hello":
                reply = _hello(request)
                adapter.prepare()
                wire.send(reply, _code.describe() if request.get("code") and _code else b"")
                continue
            if task.do == "map":
                if mapping:
                    mapping.close()
                mapping = _Mapping(wire.descriptors.pop()) if wire.descriptors else None
                wire.send({"maps": mapping is not None})
                continue
            if task.do == "unload":
                adapter.unload()
                file = loaded = rows = None
                wire.send({"unloaded": mapping.is_unused()})
                continue
            if request.get("mapped"):
                task.model = mapping.path
            if request["model"] != loaded:  # a name is never used for another model
                file = _File(mapping.memory) if request.get("mapped") else _File.open(task.model)
                if not task.reset:
                    _load(adapter, file, task, personal)
                loaded = request["model"]
            if task.reset:
                if not kept or kept.name != loaded:
                    kept = _KeptFile(loaded, file, kept)
                _load(adapter, kept, task, personal or kept.initial_personal)
            task._origin = kept if task.reset else file
            task._stored_state = adapter.state
            rows = Rows(wire, task, adapter) if task.rows else None
            wire.send(*_handle(adapter, file, rows, task))
        except Exception as error:
            traceback.print_exc()
            wire.send({"error": f"{type(error).__name__}: {error}"[:500]})


def _handle(adapter, file, rows, task):
    """Returns a request's reply and body. In a simulation, the reply includes Python's warnings."""
    if "CHOIR_WORKER" not in os.environ:
        return _REQUESTS[task.do](adapter, file, rows, task)
    texts, show = {}, warnings.showwarning

    def collect(message, *args, **kwargs):
        texts[" ".join(str(message).split())[:200]] = None
        show(message, *args, **kwargs)

    with warnings.catch_warnings():  # also forgets the warnings that earlier requests have shown
        warnings.showwarning = collect
        reply, body = _REQUESTS[task.do](adapter, file, rows, task)
    return {**reply, "warnings": list(texts)[:8]}, body


def _hello(request):
    if "log" in request:
        log = os.open(request["log"], os.O_WRONLY)
        os.dup2(log, 1)
        os.dup2(log, 2)
        sys.stdout = sys.stderr = open(log, "w", buffering=1, errors="replace")
    return {"protocol": PROTOCOL, "user": os.getuid(), "texts": True, "text_labels": True, "maps": True,
            "resets": True, "evaluator": "evaluate" in _given, "generator": "generate" in _given}


def _load(adapter, file, task, personal):
    at = 0
    for name in file.personal if personal else []:
        view = file.bytes(name)
        view[:], at = personal[at:at + len(view)], at + len(view)
    adapter.state = bytes(personal[at:])
    adapter.load(file, task)
    adapter.verify_frozen(file)


def _seed(task):
    random.seed(task.seed)
    if "numpy" in sys.modules:
        sys.modules["numpy"].random.seed(task.seed)
    if "torch" in sys.modules:
        sys.modules["torch"].manual_seed(task.seed)


def _train(adapter, file, rows, task):
    _seed(task)
    examples = adapter.train(task._origin, rows, task)
    if task._partition and not Task._indices_read:
        warnings.warn("the trainer has not read its node's indices, so the partition has no effect")
    if task.local_steps:
        _check_steps(adapter, rows, task)
    if "state" in vars(task):  # otherwise the loop has not used it, and the stored bytes remain
        adapter.state = _encode_state(task.state)
    own = rows is None or isinstance(adapter, _Flower)
    steps = task.steps or (task.epochs * len(rows) if not own and rows.drop_last else 0)
    reply = {"examples": int(examples or 0) if own else task.rows, "steps": steps,
             "corrected": task.corrected, "local_steps": task.local_steps, **_metrics(task),
             "read_rounds": Task._rounds_read}
    weight = min(reply["examples"] or task.rows or len(task._partition.get("indices", ())), task.max_weight)
    if weight > 0 and adapter.store_in_sum(file, task._origin, task.summed, weight):
        reply["summed_weight"] = weight
    else:
        adapter.store(file, task._origin)
    return reply, b"".join([*map(file.bytes, file.personal), adapter.state])


def _sum(adapter: _Tensors, file: _File, rows: None, task: Task) -> tuple[dict[str, object], bytes]:
    exponents = adapter.sum.take(task.args["from"], task.args["count"], file._body)
    return {}, array.array("f", exponents).tobytes()


def _check_steps(adapter, rows, task):
    """Raises unless the loop has taken task.local_steps steps, or that many batches."""
    served = rows._served if rows else 0
    if isinstance(adapter, _Flower):
        if (task.metrics or {}).get("steps") != task.local_steps:
            raise ValueError(f"local.steps is {task.local_steps}; take as many steps as the config's local_steps "
                             "(local-steps for @app.train) says, and return their number as the metric steps")
    elif task.local_steps not in (task.steps, served):
        raise ValueError(f"local.steps is {task.local_steps}, but choir counted {task.steps or served} steps; "
                         "loop over rows once, or take task.local_steps steps and set task.steps")


class _Accuracy(float):
    """The fraction of correct predictions, which a Flower client reports instead of their number."""


def _count(value, what):
    """Returns an evaluator's count as an int. It allows for the rounding error of a mean times a length."""
    value = float(value)
    if not math.isfinite(value) or not math.isclose(value, round(value), rel_tol=1e-5):
        raise ValueError(f"the evaluator returned {value:g} as the number of {what}; return a count instead "
                         "of a fraction, and put other values in task.metrics")
    return round(value)


def _evaluate(adapter, file, rows, task):
    if task.seed:
        _seed(task)
    result = adapter.evaluate(task)
    try:
        examples, correct, loss = () if isinstance(result, dict) else result
    except (TypeError, ValueError):
        raise ValueError(f"the evaluator returned {result!r:.60}; return three values: the number of examples, "
                         "the number of correct predictions (or None) and the mean loss") from None
    no_loss = loss is None and isinstance(adapter, _Flower)
    if not no_loss and not math.isfinite(loss):
        raise ValueError(f"the loss is {loss}; expected a finite number")
    reply = {"examples": _count(examples, "examples"), "has_correct": correct is not None}
    reply.update({"no_loss": True} if no_loss else {"loss": float(loss)})
    if isinstance(correct, _Accuracy):
        reply.update(accuracy=float(correct), correct=round(correct * reply["examples"]))
    elif correct is not None:
        reply["correct"] = _count(correct, "correct predictions")
    return {**reply, **_metrics(task)}, b""


def _metrics(task):
    dropped = []
    return {"metrics": _numbers(task.metrics, dropped), "dropped": dropped[:_METRICS]}


def _numbers(metrics, dropped):
    """Returns the metrics that are finite numbers. A list's are named NAME.0, NAME.1, …."""
    numbers = {}
    for name, value in (metrics or {}).items():
        value = value.tolist() if hasattr(value, "tolist") else value
        if isinstance(value, (list, tuple)):
            numbers.update(_numbers({f"{name}.{i}": v for i, v in enumerate(value[:_METRICS + 1])}, dropped))
        elif isinstance(value, (int, float)) and math.isfinite(value):
            numbers[str(name)[:200]] = float(value)
        else:
            _warn(f"metric {name} was skipped: {value!r:.40} is not a finite number")
            dropped.append(str(name)[:50])
    if len(numbers) > _METRICS:
        dropped.extend(name[:50] for name in list(numbers)[_METRICS:])
        _warn(f"only the first {_METRICS} metrics are sent")
    return dict(list(numbers.items())[:_METRICS])


def _predict(adapter, file, rows, task):
    return {}, b"".join(adapter.predict(x) for x, _ in rows._batches(0, 256))


def _score(adapter, file, rows, task):
    if "score" not in _given:
        raise ValueError("a text label needs a function decorated with @choir.scorer")
    out = array.array("f")
    for x, y in rows._batches(0, 256):
        with adapter.inference():
            result = _given["score"](adapter.model, x, y)
        try:
            losses, counts = ([float(value) for value in values] for values in result)
        except (TypeError, ValueError):
            losses = counts = ()
        if not len(losses) == len(counts) == len(y):
            raise ValueError("the @choir.scorer function must return (losses, counts), "
                             "each with one number per row")
        out.extend(value for pair in zip(losses, counts) for value in pair)
    return {}, out.tobytes()


class _Stream:
    """Sends a reply to the node piece by piece."""

    _CHARACTERS = 4096  # per message: JSON takes up to 12 bytes for each, and a line may have 64 kB

    def __init__(self, wire):
        self._wire, self.pieces, self.stopped = wire, 0, False

    def send(self, piece):
        """Sends a piece, and waits until the node says whether to stop."""
        self.pieces += 1
        for at in range(0, len(piece) or 1, self._CHARACTERS):
            if not self.stopped:
                self._wire.send({"text": piece[at:at + self._CHARACTERS]})
                self.stopped = bool(self._wire.receive()[0].get("stop"))


def _generate(adapter, file, rows, task):
    if "generate" not in _given:
        raise ValueError("generating text needs a function decorated with @choir.generator")
    _seed(task)
    task._stream = _Stream(rows._wire)
    try:
        x, _ = next(rows._batches(0, 1))
        with adapter.inference():
            _send_pieces(_given["generate"](adapter.model, x, task), task)
    except Exception as error:
        _print_stacks(error)
        kind = type(error).__name__
        return {"error": f"{kind} in the generator (the message may quote a prompt)"}, b""
    if task.finish not in ("stop", "length", "prompt_too_long", "invalid_messages"):
        raise ValueError("task.finish must be stop, length, prompt_too_long or invalid_messages")
    return {"finish": task.finish, "prompt_tokens": int(task.prompt_tokens),
            "reply_tokens": int(vars(task).get("reply_tokens", task._stream.pieces))}, b""


def _send_pieces(pieces, task):
    try:
        for piece in [pieces] if isinstance(pieces, str) else pieces or ():
            if not isinstance(piece, str):
                raise TypeError("a generator must yield strings")
            if task._stream.pieces >= task.max_tokens > 0:
                task.finish = "length"
                break
            task._stream.send(piece)
            if task._stream.stopped:
                break
    finally:
        if inspect.isgenerator(pieces):
            pieces.close()


def _print_stacks(error):
    """Prints the types and stacks of an exception and its causes. The node logs this output."""
    chain = []
    while error is not None and error not in chain:
        chain.append(error)
        error = error.__cause__ or error.__context__
    for error in reversed(chain):
        stack = "".join(traceback.format_tb(error.__traceback__))
        print(f"Traceback (most recent call last):\n{stack}{type(error).__name__}", file=sys.stderr)


_REQUESTS = {"train": _train, "evaluate": _evaluate, "predict": _predict, "score": _score,
             "generate": _generate, "sum": _sum}


# The sooner a trainer is pinned, the less it has to repeat.
if _started_by_node() and not _is_child_of_trainer():
    _pin_own_code(restart=True)
elif _started_with("--save") or _started_with("--socket"):
    _pin_own_code(restart=False)  # this program may be no trainer
