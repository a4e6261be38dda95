"""The loss of replies, and their generation, through a language model's chat template."""

from collections.abc import Iterator
from typing import Any, NamedTuple

import torch
import transformers

from . import Task

_MAX_COUNT = 4096  # the protocol's limit on a row's reply tokens
_DEFAULT_CONTEXT = 2048  # tokens, for a model that states no limit
_CPU_TOKENS, _GPU_TOKENS = 256, 2048  # padded tokens of a micro-batch; this bounds the memory
_MIN_TEMPERATURE = 1e-4  # below this, decoding is greedy, because the logits could overflow


class _Example(NamedTuple):
    tokens: list[int]  # the prompt's, and then the reply's
    scored: int  # number of the reply's tokens


class Chat:
    """A base model's tokeniser and chat template."""

    def __init__(self, name: str, folder: str) -> None:
        local = {"trust_remote_code": False, "local_files_only": True}
        config = transformers.AutoConfig.from_pretrained(folder, **local)
        if getattr(config, "transformers_weights", None):  # they would have no digest
            raise ValueError(f"{name} names other weights than model.safetensors in config.json")
        limit = getattr(config.get_text_config(), "max_position_embeddings", None)
        self._context: int = limit or _DEFAULT_CONTEXT
        self._tokeniser = transformers.AutoTokenizer.from_pretrained(folder, **local)
        if not self._tokeniser.chat_template:
            raise ValueError(f"{name} has no chat template; choose an instruction-tuned model")
        self._end = self._end_of_turn()
        if self._end is None:
            raise ValueError(f"{name} has no token that ends a reply")

    def _end_of_turn(self) -> Any:
        """Returns the first special token that the template writes after a reply."""
        reply = "The reply ends here."
        text = self._tokeniser.apply_chat_template(
            [_user("Hello"), {"role": "assistant", "content": reply}], tokenize=False)
        added = self._tokeniser.added_tokens_decoder
        after = self._encode(text.rpartition(reply)[2]) if reply in text else []
        return next((token for token in after if token in added and added[token].special),
                    self._tokeniser.eos_token_id)

    def _encode(self, text: str) -> list[int]:
        return self._tokeniser.encode(text, add_special_tokens=False)  # the template has them

    def _render(self, messages: list[dict[str, str]]) -> str:
        return self._tokeniser.apply_chat_template(
            messages, tokenize=False, add_generation_prompt=True)

    def _example(self, question: str, answer: str) -> _Example:
        text = self._render([_user(question)])
        prompt, whole = self._encode(text), self._encode(text + answer)
        # On its own, a reply may get a leading space. In context, it may merge with the prompt.
        reply = whole[len(prompt):] if whole[:len(prompt)] == prompt else self._encode(answer)
        room = self._context - min(len(prompt), self._context // 2)
        reply = [*reply, self._end][:min(room, _MAX_COUNT)]
        # The prompt's end has the template's cue to reply, so a long prompt loses its start.
        return _Example(prompt[len(reply) - self._context:] + reply, len(reply))

    def backward(self, model: Any, prompts: list[str], replies: list[str]) -> None:
        """Adds the gradient of the batch's mean loss per reply token."""
        examples = list(map(self._example, prompts, replies, strict=False))
        total = sum(example.scored for example in examples)
        for rows in _micro_batches(model, examples):
            (_token_losses(model, [examples[i] for i in rows]).sum() / total).backward()

    def score(
        self, model: Any, prompts: list[str], replies: list[str]
    ) -> tuple[list[float], list[int]]:
        """Returns each reply's loss sum in nats, and its number of tokens."""
        examples = list(map(self._example, prompts, replies, strict=False))
        sums, counts = [0.0] * len(examples), [example.scored for example in examples]
        for rows in _micro_batches(model, examples):
            losses = _token_losses(model, [examples[i] for i in rows])
            for i, part in zip(rows, losses.split([counts[i] for i in rows]), strict=False):
                sums[i] = part.sum().item()
        return sums, counts

    def generate(self, model: Any, question: str, task: Task) -> None:
        """Streams the reply to task.messages, or else to the question."""
        try:
            prompt = self._encode(self._render(task.messages or [_user(question)]))
        except Exception:  # a template can raise anything, and an error would restart the process
            prompt = []
        task.prompt_tokens, room = len(prompt), self._context - len(prompt)
        if not prompt or room < 1:
            task.finish = "prompt_too_long" if prompt else "invalid_messages"
            return
        ends = model.generation_config.eos_token_id
        ends = [self._end, *([ends] if isinstance(ends, int) else ends or [])]
        limit = min(task.max_tokens or room, room)
        sampling: dict[str, Any] = {"do_sample": False}
        if task.temperature >= _MIN_TEMPERATURE:
            sampling = {"do_sample": True, "temperature": float(task.temperature),
                        "top_p": float(task.top_p), "top_k": 0}
        tokens = torch.tensor([prompt], device=model.device)
        model.generate(
            input_ids=tokens, attention_mask=torch.ones_like(tokens), max_new_tokens=limit,
            eos_token_id=ends, pad_token_id=self._end, num_beams=1, **sampling,
            stopping_criteria=[_Sender(self._tokeniser, task, ends, limit)])


class _Sender(transformers.StoppingCriteria):
    """Sends each token's text to the node. Unlike a streamer, it can also stop the generation."""

    def __init__(self, tokeniser: Any, task: Task, ends: list[int], limit: int) -> None:
        self._tokeniser, self._task, self._ends, self._limit = tokeniser, task, ends, limit
        self._sent, self._done = 0, False  # _sent counts characters

    def __call__(self, input_ids: Any, scores: Any, **kwargs: Any) -> Any:
        if not self._done:
            self._send(input_ids[0, self._task.prompt_tokens:].tolist())
        return torch.tensor([self._done], device=input_ids.device)

    def _send(self, reply: list[int]) -> None:
        task, ended = self._task, reply[-1] in self._ends
        last = ended or len(reply) >= self._limit
        reply = reply[:-1] if ended else reply
        text = self._tokeniser.decode(
            reply, skip_special_tokens=True, clean_up_tokenization_spaces=False)
        # An incomplete character decodes as U+FFFD, until later tokens complete it.
        piece = (text if last else text.rstrip("\ufffd"))[self._sent:]
        self._sent += len(piece)
        if piece or not ended:
            task._stream.send(piece)
        task.reply_tokens, task.finish = len(reply), "length" if last and not ended else "stop"
        self._done = last or task._stream.stopped


def _user(content: str) -> dict[str, str]:
    return {"role": "user", "content": content}


def _micro_batches(model: Any, examples: list[_Example]) -> Iterator[list[int]]:
    """Yields the indices of examples of similar length, so that little is padding."""
    budget = _CPU_TOKENS if model.device.type == "cpu" else _GPU_TOKENS
    rows: list[int] = []
    for i in sorted(range(len(examples)), key=lambda i: len(examples[i].tokens)):
        if rows and (len(rows) + 1) * len(examples[i].tokens) > budget:
            yield rows
            rows = []
        rows.append(i)
    yield rows


def _token_losses(model: Any, examples: list[_Example]) -> Any:
    """Returns the cross-entropy of each reply token, example by example."""
    width = max(len(example.tokens) for example in examples)
    # Padding on the right needs no attention mask, because no token attends to later ones.
    tokens = torch.tensor([e.tokens + [0] * (width - len(e.tokens)) for e in examples])
    predicts = torch.zeros_like(tokens, dtype=torch.bool)  # positions before a reply token
    for row, example in zip(predicts, examples, strict=False):
        end = len(example.tokens) - 1
        row[end - example.scored:end] = True
    tokens, predicts = tokens.to(model.device), predicts.to(model.device)
    # Logits take much of the memory, so the output layer gets only these positions. The model's
    # own forward still runs, because some models scale or cap their logits.
    with model.get_output_embeddings().register_forward_pre_hook(
            lambda _, inputs: inputs[0][predicts][None]):
        logits = model(input_ids=tokens, use_cache=False).logits
    logits = logits[predicts] if logits.shape[:2] == tokens.shape else logits[0]
    return torch.nn.functional.cross_entropy(
        logits.float(), tokens.roll(-1, 1)[predicts], reduction="none")
