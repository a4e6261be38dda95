"""The trainer behind choir.language: a base that the owner chose, with the adapter of a job."""

import os
import re
import warnings
from collections.abc import Callable, Mapping
from typing import Any

import huggingface_hub
import peft
import torch
import transformers

from . import Rows, Task, _Base, _differences, _File, _Peft, _settings, generator, scorer, trainer
from ._chat import Chat


class LanguageTrainer(_Peft):
    """Serves any job whose adapter fits the base. Its model is None until a job arrives."""

    def __init__(self, name: str) -> None:
        transformers.logging.set_verbosity_error()
        transformers.logging.disable_progress_bar()
        folder = _fetch(name)
        _check_folder(name, folder)
        self._chat = Chat(name, folder)
        self._base = _Base(name, folder)
        self.model = None
        self._network: Any = None  # the base, which peft changes in place
        self._built: object = None  # what the current LoRA layers were built from
        self._warned = False
        trainer(self._train)
        scorer(self._score)
        generator(self._generate)

    def save_initial(
        self, path: str, rank: int, alpha: int, targets: str | None, seed: int
    ) -> None:
        """Writes an adapter that does not change the base's function yet."""
        self._network = self._load_base("auto")
        usual = peft.utils.TRANSFORMERS_MODELS_TO_LORA_TARGET_MODULES_MAPPING
        names = targets.split(",") if targets else usual.get(self._network.config.model_type)
        config = _lora_config({"peft_type": "LORA", "r": rank, "lora_alpha": alpha,
                               "target_modules": names or ["all-linear"]})
        if config.target_modules == {"all-linear"}:
            config.target_modules = "all-linear"  # peft replaces it with the layers' names
        torch.manual_seed(seed)
        self._build(config)
        self._config.base_model_name_or_path = self._base.name  # not the path of this cache
        try:
            _lora_config(_settings(self._config))
        except ValueError as error:  # peft adds settings for some layers, such as fused experts
            raise ValueError("choir.language cannot adapt these layers; choose linear layers, "
                             "as in --targets q_proj,v_proj") from error
        tensors = self.tensors()
        self._write(path, {name: tensors[name] for name in self._adapter.values()})

    def prepare(self) -> None:
        # Neither a GPU nor PyTorch's threads survive the fork of --socket, so the child loads.
        device, dtype = "cpu", torch.float32
        if torch.cuda.is_available():
            device = "cuda"
            if torch.cuda.is_bf16_supported(including_emulation=False):
                dtype = torch.bfloat16
        elif torch.backends.mps.is_available():
            device = "mps"
        self._network = self._load_base(dtype).to(device)

    def _load_base(self, dtype: Any) -> Any:
        network, report = transformers.AutoModelForCausalLM.from_pretrained(
            self._base.folder, dtype=dtype, use_safetensors=True, trust_remote_code=False,
            local_files_only=True, output_loading_info=True)
        if report["missing_keys"]:  # each node would fill them with other random values
            raise ValueError(f"{self._base.name} lacks the tensor {min(report['missing_keys'])}; "
                             "choose a causal language model")
        return network

    def load(self, file: _File, task: Task) -> None:
        if not file.adapter:
            raise ValueError("the job's model has no adapter description; write it with "
                             "python3 -m choir.language BASE --save FILE, and upgrade choir on "
                             "the coordinators and nodes")
        labels = [bool(text.get("label")) for text in task.texts]
        if not any(labels):
            raise ValueError("the job's label is not a text; choir.language needs a label column "
                             "of kind text with keep: true")
        if all(labels):
            raise ValueError("the job has no text for the prompt; choir.language needs an input "
                             "column of kind text with keep: true")
        self._base.check(file.adapter)
        config = _lora_config(file.adapter["config"])
        wanted = _settings(config), file.frozen  # loading freezes tensors permanently
        if wanted != self._built:
            self._build(config)
            self._built = wanted
        super().load(file, task)

    def _build(self, config: Any) -> None:
        if self.model is not None:
            self._network = self.model.unload()
        self.model = self._built = None
        super().__init__(peft.get_peft_model(self._network, config), self._base)

    def train(self, file: _File, rows: Rows | None, task: Task) -> int | None:
        verified = self._verified
        examples = super().train(file, rows, task)
        self._verified = verified  # this loop never changes the base, so skip hashing it again
        return examples

    def _train(self, model: Any, rows: Rows, task: Task) -> None:
        parameters = [p for p in model.parameters() if p.requires_grad]
        optimiser = torch.optim.AdamW(parameters, lr=task.learning_rate)
        for _ in range(task.epochs):
            for x, replies in rows:
                optimiser.zero_grad()
                self._chat.backward(model, self._prompts(x), replies)
                torch.nn.utils.clip_grad_norm_(parameters, 1.0)
                optimiser.step()

    def _score(self, model: Any, x: Any, replies: list[str]) -> tuple[list[float], list[int]]:
        return self._chat.score(model, self._prompts(x), replies)

    def _generate(self, model: Any, x: Any, task: Task) -> None:
        self._chat.generate(model, self._prompts(x)[0], task)

    def _prompts(self, x: Any) -> list[str]:
        parts = x if isinstance(x, tuple) else (x,)
        columns = [part for part in parts if isinstance(part, list)]
        if len(columns) < len(parts) and not self._warned:
            self._warned = True
            warnings.warn("choir.language ignores all inputs except kept texts", stacklevel=1)
        return ["\n\n".join(filter(None, texts)) for texts in zip(*columns, strict=False)]


def _fetch(name: str) -> str:
    """Returns the base's folder. A cached base is used even if the hub has a newer revision."""
    folder = _Base.find(name)
    if folder and (folder == name or _is_complete(folder)):
        return folder
    files = [*_Base.SETTINGS, *_Base.VOCABULARIES, "merges.txt", "generation_config.json",
             "adapter_config.json", "model*.safetensors", "model.safetensors.index.json"]
    try:
        return huggingface_hub.snapshot_download(name, allow_patterns=files)
    except Exception as error:  # the hub's client and its HTTP library have no common base class
        raise ValueError(f"{name} is not a folder, and cannot be downloaded from the Hugging Face "
                         f"Hub: {error}") from error


def _is_complete(folder: str) -> bool:
    weights = _Base.weights(folder)
    needed = [[file] for file in ("tokenizer_config.json", *weights)]
    return (_are_safetensors(weights)
            and all(_Base.first(folder, files) for files in [*needed, _Base.VOCABULARIES]))


def _are_safetensors(weights: list[str]) -> bool:
    return bool(weights) and all(
        file.endswith((".safetensors", ".safetensors.index.json")) for file in weights)


def _check_folder(name: str, folder: str) -> None:
    # transformers would follow an adapter's configuration to another model.
    if os.path.exists(os.path.join(folder, "adapter_config.json")):
        raise ValueError(f"{name} is an adapter; pass the base model that its "
                         "adapter_config.json names")
    if not os.path.exists(os.path.join(folder, "config.json")):
        raise ValueError(f"{name} has no config.json; pass a model in the format of transformers")
    if not _are_safetensors(_Base.weights(folder)):
        raise ValueError(f"{name} has no model.safetensors; other formats are refused, "
                         "because pickled weights can run code")


def _are_names(value: Any) -> bool:
    return isinstance(value, list) and 0 < len(value) <= 4096 and all(
        isinstance(name, str) and re.fullmatch(r"[\w.-]{1,200}", name) for name in value)


# The settings that a job may choose, with their checks. No other value of a job reaches peft,
# because some settings import modules or read files.
_ALLOWED: dict[str, tuple[str, Callable[[Any], bool]]] = {
    "peft_type": ("LORA", lambda v: v == "LORA"),
    "task_type": ("CAUSAL_LM", lambda v: v in (None, "CAUSAL_LM")),
    "r": ("a rank from 1 to 256", lambda v: type(v) is int and 1 <= v <= 256),
    "lora_alpha": ("above 0, and at most 4096",
                   lambda v: type(v) in (int, float) and 0 < v <= 4096),
    "lora_dropout": ("at least 0, and below 1", lambda v: type(v) in (int, float) and 0 <= v < 1),
    "use_rslora": ("true or false", lambda v: type(v) is bool),
    "fan_in_fan_out": ("true or false", lambda v: type(v) is bool),  # peft sets it for GPT-2
    "target_modules": ("a list of layer names", _are_names),
}


def _lora_config(job: Mapping[str, Any]) -> Any:
    """Returns peft's configuration for a job's settings, or raises if one is not allowed."""
    chosen = {}
    for name, (expected, valid) in _ALLOWED.items():
        chosen[name] = job.get(name, getattr(peft.LoraConfig, name))
        if not valid(chosen[name]):
            raise ValueError(f"adapter setting {name} is {chosen[name]!r:.100}; "
                             f"expected {expected}")
    config = peft.LoraConfig(**{**chosen, "task_type": "CAUSAL_LM"})
    for name, _, value in _differences(config, job):
        if name not in _ALLOWED:
            raise ValueError(f"adapter setting {name:.60} is {value!r:.100}, which choir.language "
                             "does not support; leave it unset, or write your own trainer")
    return config
