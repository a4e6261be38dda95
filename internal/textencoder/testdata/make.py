"""Writes two tiny encoders and cases.json: what sentence-transformers makes of them and of their variants.

Run it in this directory, with the libraries of .ci/requirements.txt.
"""

import json
import shutil
import struct
import tempfile
from pathlib import Path
from typing import Any

import torch
from sentence_transformers import SentenceTransformer
from sentence_transformers.sentence_transformer.modules import Normalize, Pooling, Transformer
from tokenizers import AddedToken, Tokenizer, models, normalizers, pre_tokenizers, processors
from transformers import BertConfig, BertModel, BertTokenizer, PreTrainedTokenizerFast

DIM, LENGTH = 8, 16
TEXTS = [
    "", "where is my parcel?", "  Where IS\tmy Café\u00a0", "parcels unpaid parcelx", "我的包裹 👍🏽 ｍｙ ﬁn",
    "İ cafe\u0301 pa\u200bid\x00 ΟΣ", "a[SEP]b [sep] <mask> </s>a <MASK>", "my PAY\tLater paylater",
    "▁my▁▁is a" + "a" * 100, "my " * (LENGTH - 2), "my " * (LENGTH - 1), "my " * (LENGTH - 3) + "parcels",
    " ", "my   is \u200b a\nb  ", " a </s> b  <mask>  is\n", "a ▁ paylater  👍🏽 我 ",
]
WORDS = ["where", "Where", "is", "my", "parcel", "café", "cafe", "Café", "Cafe", "un", "paid", "query", "我",
         "包", "οσ"]
LETTERS = list("abefilnps?:[]<>/")


def charsmap(replacements: dict[str, str]) -> bytes:
    """Returns SentencePiece's table: a double-array trie in the units of darts-clone, and the replacements."""
    trie: dict[int, Any] = {}
    texts = b""
    for key, text in replacements.items():
        node = trie
        for byte in key.encode():
            node = node.setdefault(byte, {})
        node[0] = len(texts)
        texts += text.encode() + b"\0"
    units, bases = {0: 0}, set()

    def place(node: dict[int, Any], at: int) -> None:
        base = next(b for b in range(1, 256) if b not in bases and all(b ^ byte not in units for byte in node))
        bases.add(base)
        units[at] |= (at ^ base) << 10 | (0 in node) << 8
        units.update({base ^ byte: byte or 1 << 31 | child for byte, child in node.items()})
        for byte in filter(None, node):
            place(node[byte], base ^ byte)

    place(trie, 0)
    return struct.pack("<257I", 1024, *(units.get(i, 1 << 31) for i in range(256))) + texts


def wordpiece() -> Any:
    pieces = ["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]", *WORDS, *LETTERS, "##paid", "##的", "##s", "##a", "##e"]
    tokenizer = BertTokenizer({piece: i for i, piece in enumerate(pieces)})
    tokenizer.add_tokens(["Pay Later", "paylater", "pay"])
    return tokenizer


def unigram() -> Any:
    pieces = ["▁", *("▁" + word for word in WORDS), *LETTERS, "paid", "▁par", "cel", "cels", "aa", "aaa", "fi", "é"]
    scores = [(piece, -2 - i * 7 % 11 / 3) for i, piece in enumerate(pieces)]
    inner = Tokenizer(models.Unigram([("<s>", 0), ("<pad>", 0), ("</s>", 0), ("<unk>", 0), *scores], 3, False))
    inner.normalizer = normalizers.Precompiled(charsmap(
        {"ｍ": "m", "ｙ": "y", "ﬁ": "fi", "e\u0301": "é", "\u200b": "", "\t": " ", "\u00a0": " "}))
    inner.pre_tokenizer = pre_tokenizers.Sequence([pre_tokenizers.WhitespaceSplit(), pre_tokenizers.Metaspace()])
    inner.post_processor = processors.TemplateProcessing("<s> $A </s>", special_tokens=[("<s>", 0), ("</s>", 2)])
    tokenizer = PreTrainedTokenizerFast(
        tokenizer_object=inner, bos_token="<s>", eos_token="</s>", pad_token="<pad>", unk_token="<unk>",
        mask_token=AddedToken("<mask>", lstrip=True, normalized=False))
    tokenizer.add_tokens(["paylater"])
    return tokenizer


def save(name: str, tokenizer: Any) -> None:
    """Lets sentence-transformers save an encoder with random weights."""
    torch.manual_seed(1)
    bert = BertModel(BertConfig(vocab_size=len(tokenizer), hidden_size=DIM, num_hidden_layers=2, num_attention_heads=2,
                                intermediate_size=12, max_position_embeddings=LENGTH + 4))
    for key, tensor in bert.state_dict().items():
        tensor.normal_(key.endswith("LayerNorm.weight"), 1 if "word" in key else 0.3)
    with tempfile.TemporaryDirectory() as folder:
        bert.save_pretrained(folder)
        tokenizer.save_pretrained(folder)
        modules = [Transformer(folder, max_seq_length=LENGTH), Pooling(DIM), Normalize()]
        shutil.rmtree(name, ignore_errors=True)
        SentenceTransformer(modules=modules).save(name, create_model_card=False)


def case(name: str, folder: str, files: dict[str, Any], save_again: bool = False) -> dict[str, Any]:
    """Returns the answers of a folder in which some files are replaced, or removed by None.

    With save_again, the files are those that the library saves of the model that gave the answers.
    """
    written = {file: body if isinstance(body, (str, type(None))) else json.dumps(body) for file, body in files.items()}
    with tempfile.TemporaryDirectory() as changed:
        shutil.copytree(folder, changed, dirs_exist_ok=True)
        for file, body in written.items():
            if body is None:
                Path(changed, file).unlink()
            else:
                Path(changed, file).write_text(body)
        model = SentenceTransformer(changed)
        if save_again:
            model.save(saved := f"{changed}/saved", create_model_card=False)
            written = {file: json.dumps(json.loads(Path(saved, file).read_text()))
                       for file in ["tokenizer.json", "tokenizer_config.json", "sentence_bert_config.json"]}
    prompt = model.prompts.get(model.default_prompt_name)
    return {"name": name, "folder": folder, "files": written,
            "tokens": [model.preprocess([text], prompt=prompt)["input_ids"][0].tolist() for text in TEXTS],
            "vectors": [[round(x, 5) for x in vector] for vector in model.encode(TEXTS).tolist()]}


def sentencepiece_variants() -> list[dict[str, Any]]:
    """Returns the ways in which versions of transformers have converted SentencePiece's models."""
    file = json.loads(Path("unigram/tokenizer.json").read_text())
    precompiled, split = file["normalizer"], file["pre_tokenizer"]
    metaspace = split["pretokenizers"][1]
    strip = {"type": "Strip", "strip_left": False, "strip_right": True}
    replace = {"type": "Replace", "pattern": {"Regex": " {2,}"}, "content": " "}
    ways = {
        "bare Metaspace": ([precompiled], metaspace),
        "Replace and bare Metaspace": ([precompiled, replace], metaspace),
        "Strip, Replace and bare Metaspace": ([precompiled, strip, {**replace, "content": "▁"}], metaspace),
        "Lowercase, Replace and WhitespaceSplit": ([{"type": "Lowercase"}, precompiled, replace], split),
    }
    return [case(name, "unigram", {"tokenizer.json": {
        **file, "normalizer": {"type": "Sequence", "normalizers": steps}, "pre_tokenizer": splitter}})
        for name, (steps, splitter) in ways.items()]


def variants() -> list[dict[str, Any]]:
    def pooling(**keys: Any) -> dict[str, Any]:
        return {"1_Pooling/config.json": {"embedding_dimension": DIM, **keys}}

    def tokenizer(**keys: Any) -> dict[str, Any]:
        return {"tokenizer_config.json": {"tokenizer_class": "BertTokenizer", "model_max_length": LENGTH, **keys}}

    prompt = {"config_sentence_transformers.json": {
        "prompts": {"query": "Query: ", "document": "is: "}, "default_prompt_name": "query"}}
    lower = {"sentence_bert_config.json": {"max_seq_length": LENGTH - 1, "do_lower_case": True}}
    file = json.loads(Path("wordpiece/tokenizer.json").read_text())
    cased = {"tokenizer.json": {**file, "normalizer": {**file["normalizer"], "lowercase": False, "clean_text": False}}}
    vocabulary = {"tokenizer.json": None, "vocab.txt": "".join(piece + "\n" for piece in file["model"]["vocab"])}
    changes: dict[str, dict[str, Any]] = {
        "as saved": {},
        "prompt": prompt,
        "prompts without a default": {"config_sentence_transformers.json": {"prompts": {"query": "query: "}}},
        "no prompt to leave out": pooling(include_prompt=False),
        "older cls": pooling(pooling_mode_cls_token=True, pooling_mode_mean_tokens=False),
        "older max": pooling(pooling_mode_max_tokens=True, pooling_mode_mean_tokens=False),
        "older root": pooling(pooling_mode_mean_sqrt_len_tokens=True, pooling_mode_mean_tokens=False),
        "list of one": pooling(pooling_mode=["max"]),
        "cased": tokenizer(do_lower_case=False),
        "cased without accents": tokenizer(do_lower_case=False, strip_accents=True),
        "lowered with accents": tokenizer(strip_accents=False, tokenize_chinese_chars=False),
        "lowered first": {**tokenizer(do_lower_case=False), **lower},
        "tokenizer.json is overridden": {**cased, **tokenizer()},
        "no tokenizer_config.json": {**cased, "tokenizer_config.json": None},
        "tokenizer.json counts": {**cased, **tokenizer(tokenizer_class="PreTrainedTokenizerFast", pad_token="[PAD]")},
        "vocab.txt": vocabulary,
        "cased vocab.txt": {**vocabulary, **tokenizer(do_lower_case=False, unk_token="[MASK]")},
    }
    for mode in "cls", "max", "mean", "mean_sqrt_len_tokens":
        changes[mode] = pooling(pooling_mode=mode)
        changes[mode + " without the prompt"] = {**prompt, **pooling(pooling_mode=mode, include_prompt=False)}
    return [*(case(name, "wordpiece", files) for name, files in changes.items()),
            case("as saved", "unigram", {}), case("lowered first", "unigram", lower),
            case("without the prompt", "unigram", {**prompt, **pooling(include_prompt=False)}),
            case("saved with do_lower_case", "wordpiece", changes["lowered first"], save_again=True),
            *sentencepiece_variants()]


if __name__ == "__main__":
    save("wordpiece", wordpiece())
    save("unigram", unigram())
    lines = ",\n".join(json.dumps(one, separators=(",", ":")) for one in variants())
    Path("cases.json").write_text(f'{{"texts":{json.dumps(TEXTS)},"cases":[\n{lines}\n]}}\n')
