"""Lets a choir node train your model. Copy this file beside your script.

    import choir

    @choir.trainer
    def train(model, rows, task):
        for epoch in range(task.epochs):
            for x, y in rows: ...

    choir.serve(net)    # a PyTorch module, a Keras model, a Flower client, or tensors by name

`python3 train.py --save start.safetensors` writes the file that a job starts from. A node starts
the script by itself, or connects to `python3 train.py --socket PATH`. docs/trainer.md has the rest.
This file needs only the standard library. It uses numpy and torch if the script has imported them.
"""

import argparse
import array
import base64
import hashlib
import io
import json
import math
import mmap
import os
import random
import select
import signal
import socket
import stat
import struct
import sys
import threading
import traceback

PROTOCOL = 1
_given = {}  # the script's functions, by what they do


def trainer(function):
    """Marks function(model, rows, task), which trains in place.

    With data of its own it gets None for rows, and returns the number of its examples.
    """
    _given["train"] = function
    return function


def predictor(function):
    """Marks function(model, x), which returns a batch's outputs. The default is model(x)."""
    _given["predict"] = function
    return function


def evaluator(function):
    """Marks function(model, task), which measures on data of the script's own.

    It returns the number of examples, how many were correct, and their mean loss.
    """
    _given["evaluate"] = function
    return function


def serve(model=None, example=None):
    """Answers a node until it hangs up, or does what the command line says.

    Without a model it takes the script's only PyTorch module, or else the tensors of the job's file.
    A function in place of a Flower client is called with a node's name, and returns its client.
    With an example of a module's input, --save adds an ONNX graph, which releases then have.
    """
    flags = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    flags.add_argument("--save")
    flags.add_argument("--socket")
    said = flags.parse_known_args()[0]
    adapter = _adapter(model)
    if said.save:
        body = _encode(adapter.tensors(), adapter.describe(example), _ties(adapter.tensors()))
        with open(said.save, "wb") as file:
            file.write(body)
    elif said.socket:
        _listen(said.socket, adapter)
    elif "CHOIR_FD" in os.environ:
        _answer(socket.socket(fileno=int(os.environ["CHOIR_FD"])), adapter)
    else:
        sys.exit("a choir node starts this trainer; by hand it takes --save FILE or --socket PATH")


class Task:
    """What a node asks for: node, job, round, seed, epochs, batch, learning_rate, mu, deadline."""

    node = job = loss = ""
    round = seed = epochs = batch = rows = outputs = 0
    learning_rate = mu = 0.0
    deadline = math.inf  # seconds since 1970
    shift = None
    steps = 0  # set it if the loop does not take one step for each batch of each epoch
    corrected = False  # set it if the loop adds FedProx's term by itself

    def __init__(self, request):
        self.__dict__.update(request)
        self._start = {}
        self._shift = _File.open(self.shift) if self.shift else None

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


class Rows:
    """A node's rows. Each loop over them gives batches (x, y) in a new order, as a DataLoader does."""

    def __init__(self, wire, task, adapter):
        self._wire, self._task, self._adapter, self._epoch = wire, task, adapter, 0
        self.dataset = range(task.rows)  # for len(rows.dataset)

    def __len__(self):
        return -(-self._task.rows // self._task.batch)

    def __iter__(self):
        self._epoch += 1
        return self._batches(self._epoch, self._task.batch)

    def _batches(self, epoch, size):
        for at in range(0, self._task.rows, size):
            count = min(size, self._task.rows - at)
            self._wire.send({"read": {"epoch": epoch, "from": at, "count": count}})
            values = memoryview(self._wire.receive()[1]).cast("f")
            yield self._adapter.batch(values, count, self._task)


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
        size = struct.unpack_from("<Q", memory)[0]
        self.heads = json.loads(bytes(memory[8:8 + size]))
        about = json.loads(self.heads.pop("__metadata__", {}).get("choir.external", "{}"))
        self.personal, self.frozen = about.get("personal", []), about.get("frozen", {})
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
                raise ValueError(f"tensor {name} has shape {shape}, and the job's has {want}")
        ties = _ties(tensors)
        own = {ties.get(name, name): name for name in self.personal}
        for name in self.trained:
            if ties.get(name, name) in own:
                raise ValueError(f"tensor {name} is tied to the personal tensor "
                                 f"{own[ties.get(name, name)]}; name both in architecture.personal")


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


def _encode(tensors, about=None, ties=()):
    heads, bodies, at = {"__metadata__": dict(ties)}, [], 0  # as safetensors' save_model notes ties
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


# Kinds of models


def _adapter(model):
    module = sys.modules["torch"].nn.Module if "torch" in sys.modules else ()
    if model is None:
        found = {m for m in vars(sys.modules["__main__"]).values()
                 if isinstance(m, module) and m.state_dict()}
        if len(found) > 1:
            sys.exit("the script has several modules; name the model: choir.serve(net)")
        model = found.pop() if found else {}
    if isinstance(model, dict):
        return _Tensors(model)
    if hasattr(model, "get_weights") and hasattr(model, "compile"):
        return _Keras(model)
    return _Torch(model) if isinstance(model, module) else _Flower(model)


class _Tensors:
    """A model that is a dict: of numpy arrays, or without numpy of flat views of numbers."""

    def __init__(self, model):
        self.model = model
        self._verified = None
        self._declared = dict(model) if isinstance(model, dict) else {}
        self._loaded = set()

    def tensors(self):
        return self.model

    def describe(self, example):
        return None

    def load(self, file, task):
        view = file.numpy if "numpy" in sys.modules else file.flat
        tensors = {name: view(name) for name in file.heads}
        if self._declared.keys() - file.frozen.keys():
            file.check(self._declared)
        for name in self._loaded - self._declared.keys():  # of an earlier model
            self.model.pop(name, None)
        self._loaded = set(tensors)
        self.model.update(tensors)

    def store(self, file):
        """Writes the trained model into its file."""
        tensors = self.tensors()
        if "numpy" in sys.modules:
            tensors = {name: sys.modules["numpy"].asarray(t) for name, t in tensors.items()}
            file.check(tensors)
            for name in file.heads:
                view = file.numpy(name)
                if view.dtype == tensors[name].dtype:
                    view[...] = tensors[name]
                else:  # rounding to the model's type is not a change
                    view[...] = view + (tensors[name] - view.astype(tensors[name].dtype))
            return
        for name in file.heads:
            view = file.flat(name)
            if len(tensors[name]) != len(view):
                raise ValueError(f"tensor {name} has {len(tensors[name])} values, want {len(view)}")
            if not isinstance(tensors[name], memoryview):
                view[:] = array.array(view.format, tensors[name])

    def verify_frozen(self, file):
        """Raises if a tensor that is never sent differs from that of the job's first file."""
        if file.frozen and file.frozen != self._verified:
            tensors = self.tensors()
            for name, digest in file.frozen.items():
                if name not in tensors or hashlib.sha256(_stored(tensors[name])[2]).hexdigest() != digest:
                    raise ValueError(f"frozen tensor {name} is not that of the job's file; "
                                     "load it from there, and do not train it")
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
            raise ValueError("no function is marked with @choir.trainer")
        self._verified = None  # the loop may change frozen tensors by mistake
        return _given["train"](self.model, rows, task)

    def evaluate(self, task):
        return _given["evaluate"](self.model, task) if "evaluate" in _given else (0, 0, 0)

    def predict(self, x):
        """Returns the outputs of a batch as bytes."""
        if "predict" not in _given and not callable(self.model):
            raise ValueError("a job with a schema needs a function marked with @choir.predictor")
        out = _given["predict"](self.model, x) if "predict" in _given else self.model(x)
        if hasattr(out, "detach"):
            return _stored(out.float())[2]
        if "numpy" in sys.modules:
            return sys.modules["numpy"].asarray(out, "float32").tobytes()
        return _stored([v for row in out for v in (row if isinstance(row, list) else [row])])[2]


class _Torch(_Tensors):
    """A PyTorch module, on any device and in any type."""

    def tensors(self):
        return self.model.state_dict()

    def load(self, file, task):
        tensors = self.tensors()
        file.check(tensors)
        for name in file.heads:
            tensors[name].copy_(file.torch(name))
        for name, parameter in self.model.named_parameters():
            if name in file.frozen:
                parameter.requires_grad_(False)

    def store(self, file):
        tensors = self.tensors()
        file.check(tensors)
        for name in file.heads:
            view, now = file.torch(name), tensors[name].cpu()
            if now.dtype == view.dtype:
                view.copy_(now)
            else:  # rounding to the module's type is not a change
                view += now.to(view.dtype) - view.to(now.dtype).to(view.dtype)

    def batch(self, values, count, task):
        import torch
        like, values = next(self.model.parameters()), torch.frombuffer(values, dtype=torch.float32)
        split = count * math.prod(task.input)
        x, y = values[:split].reshape(count, *task.input), values[split:]
        if x.dim() == 4:
            x = x.permute(0, 3, 1, 2).contiguous()
        return x.to(like.device), (y.long() if task.loss == "softmax" else y).to(like.device)

    def train(self, file, rows, task):
        def correct(name, parameter):
            return parameter.register_hook(lambda g: g + task.correction(name, parameter.detach()))

        hooks = [correct(name, p) for name, p in self.model.named_parameters()
                 if (task.mu or task.shift) and p.requires_grad and name in file.trained]
        hooks += [m.register_forward_pre_hook(_keep_statistics)
                  for name, m in self.model.named_modules()
                  if f"{name}.running_var" in file.frozen]
        self.model.train()
        self.model.zero_grad(set_to_none=True)
        examples = super().train(file, rows, task)
        for hook in hooks:
            hook.remove()
        return examples

    def evaluate(self, task):
        self.model.eval()
        return super().evaluate(task)

    def predict(self, x):
        self.model.eval()
        with sys.modules["torch"].no_grad():
            return super().predict(x)

    def describe(self, example):
        import torch
        about = {}
        if type(self.model) is torch.nn.Sequential and "predict" not in _given:
            layers = [_layer(name, m) for name, m in self.model._modules.items()]
            if None not in layers and not any(map(_altered, self.model.modules())):
                about["layers"] = [layer for layer in layers if layer]
        if example is None:
            return about
        try:
            graph = io.BytesIO()
            torch.onnx.export(
                self.model, example, graph, export_params=False, keep_initializers_as_inputs=True,
                do_constant_folding=False, input_names=["input"], output_names=["output"],
                dynamic_axes={"input": {0: "rows"}, "output": {0: "rows"}},
                **({"dynamo": False} if torch.__version__ >= "2.5" else {}))
            about["onnx"] = base64.b64encode(graph.getvalue()).decode()
        except Exception as error:
            if not any(isinstance(e, ImportError) for e in (error, error.__context__)):
                raise
            print(f"choir: warning: saved without an ONNX graph ({error}); pip install onnx",
                  file=sys.stderr)
        return about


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


class _Flower(_Tensors):
    """An object with Flower's get_parameters, fit and evaluate. Its tensors are named 0, 1, …."""

    def __init__(self, client):
        super().__init__(None)  # the model is the list of arrays
        self._make = (lambda node: client) if hasattr(client, "fit") else client
        self._clients = {}

    def _client(self, node):
        if node not in self._clients:
            self._clients[node] = self._make(node)
        return self._clients[node]

    def tensors(self, node="node-01"):
        if self.model is None:
            self.model = self._client(node).get_parameters({})
        return _numbered(self.model)

    def load(self, file, task):
        self.model = _listed(file, self.tensors(task.node or "node-01"))

    def train(self, file, rows, task):
        config = _Config(server_round=task.round, local_epochs=task.epochs, batch_size=task.batch,
                         lr=task.learning_rate, proximal_mu=task.mu, seed=task.seed)
        self.model, examples, _ = self._client(task.node).fit(self.model, config)
        task.corrected = config.mu_read and not task.shift
        return examples

    def evaluate(self, task):
        loss, examples, metrics = self._client(task.node).evaluate(
            self.model, {"server_round": task.round})
        return examples, round(float(metrics.get("accuracy", 0)) * examples), loss


class _Config(dict):
    """A Flower client's configuration, which notices whether the client reads FedProx's μ."""

    mu_read = False

    def __getitem__(self, key):
        self.mu_read |= key == "proximal_mu"
        return super().__getitem__(key)

    def get(self, key, default=None):
        return self[key] if key in self else default


# The protocol


class _Wire:
    """Messages: a line of JSON, and as many bytes as its key "bytes" says."""

    def __init__(self, connection):
        self._connection, self._file = connection, connection.makefile("rb")

    def send(self, head, body=b""):
        line = json.dumps({**head, "bytes": len(body)}, allow_nan=False)
        self._connection.sendall(line.encode() + b"\n" + body)

    def receive(self):
        line = self._file.readline()
        if not line:
            sys.exit()
        head = json.loads(line)
        return head, bytearray(self._file.read(head["bytes"]))


def _listen(path, adapter):
    """Answers each connection in a process of its own."""
    if os.path.exists(path) and stat.S_ISSOCK(os.stat(path).st_mode):
        os.remove(path)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    os.chmod(path, 0o660)
    listener.listen()
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while True:
        with listener.accept()[0] as connection:
            if os.fork() == 0:
                listener.close()
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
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
    wire, loaded = _Wire(connection), None
    while True:
        request, personal = wire.receive()
        try:
            task = Task(request)
            if task.do == "hello":
                wire.send(_hello(request))
                continue
            if task.model != loaded:  # a name is never used for another model
                file, loaded = _load(adapter, task, personal), task.model
            rows = Rows(wire, task, adapter) if task.rows else None
            wire.send(*_REQUESTS[task.do](adapter, file, rows, task))
        except Exception as error:
            traceback.print_exc()
            wire.send({"error": f"{type(error).__name__}: {error}"[:500]})


def _hello(request):
    if "log" in request:
        log = os.open(request["log"], os.O_WRONLY)
        os.dup2(log, 1)
        os.dup2(log, 2)
        sys.stdout = sys.stderr = open(log, "w", buffering=1, errors="replace")
    return {"protocol": PROTOCOL, "user": os.getuid()}


def _load(adapter, task, personal):
    file, at = _File.open(task.model), 0
    for name in file.personal if personal else []:
        view = file.bytes(name)
        view[:], at = personal[at:at + len(view)], at + len(view)
    adapter.load(file, task)
    adapter.verify_frozen(file)
    return file


def _train(adapter, file, rows, task):
    random.seed(task.seed)
    if "numpy" in sys.modules:
        sys.modules["numpy"].random.seed(task.seed)
    if "torch" in sys.modules:
        sys.modules["torch"].manual_seed(task.seed)
    examples = adapter.train(file, rows, task)
    adapter.store(file)
    own = rows is None or isinstance(adapter, _Flower)
    reply = {"examples": int(examples or 0) if own else task.rows, "steps": task.steps,
             "corrected": task.corrected}
    return reply, b"".join(file.bytes(name) for name in file.personal)


def _evaluate(adapter, file, rows, task):
    examples, correct, loss = adapter.evaluate(task)
    if not math.isfinite(loss):
        raise ValueError(f"the loss is {loss}")
    return {"examples": int(examples), "correct": int(correct), "loss": float(loss)}, b""


def _predict(adapter, file, rows, task):
    return {}, b"".join(adapter.predict(x) for x, _ in rows._batches(0, 256))


_REQUESTS = {"train": _train, "evaluate": _evaluate, "predict": _predict}
