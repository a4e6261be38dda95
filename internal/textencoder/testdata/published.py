"""Writes what tokenizers and sentence-transformers make of the published encoders that choir supports.

    published.py fetch      downloads them into the hub's cache
    published.py FILE       writes the answers that TestPublishedEncoders reads
"""

import json
import random
import sys
from pathlib import Path
from typing import Any

from huggingface_hub import hf_hub_download

NAMES = ["sentence-transformers/all-MiniLM-L6-v2", "sentence-transformers/all-MiniLM-L12-v2", "intfloat/e5-small-v2",
         "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2"]
FILES = ["config.json", "modules.json", "1_Pooling/config.json", "sentence_bert_config.json", "tokenizer.json",
         "tokenizer_config.json", "special_tokens_map.json", "model.safetensors"]
SENTENCES = [
    "Where is my parcel?", "I was charged twice for one coffee.", "How do I change my PIN abroad?", "refund",
    "My card hasn't arrived, and it's been 2 weeks!", "Why is there a £1.50 fee on my statement?",
    "can u tell me the exchange rate for EUR->USD", "Please close my account; I'm moving to Zürich.",
    "Où est ma carte ? Je l'ai commandée en août.", "Die Überweisung ist größer als erwartet.",
    "¿Cuándo llegará mi devolución?", "Thẻ của tôi bị khóa rồi", "İstanbul'da kartım çalışmıyor",
    "我的包裹在哪里？", "信用卡被盗刷了，怎么办", "請問如何更改密碼", "カードが届きません。", "카드를 잃어버렸어요",
    "Где мой перевод?", "Η ΚΑΡΤΑ ΜΟΥ ΧΑΘΗΚΕ", "أين بطاقتي؟", "मेरा कार्ड कहाँ है?", "บัตรของฉันหาย",
    "Thanks 👍🏽 that worked 🎉",
]
ODDITIES = ["é", "e\u0301", "👨‍👩‍👧", "🇩🇪", "❤️", "ｆｕｌｌ", "①", "ﬁ", "İ", "ΟΔΟΣ", "[SEP]", "<mask>", "<s>",
            "＜s＞", "▁", "\u200b", "\x00", "\t", "\r\n", "\u3000", "\u00a0", "\u0085", "\ufffd",
            "x" * 101, *" " * 9]


def fetch(name: str) -> str:
    """Returns the folder of an encoder."""
    files = FILES if name.startswith("intfloat/") else [*FILES, "config_sentence_transformers.json"]
    return str(Path([hf_hub_download(name, file) for file in files][0]).parent)


def mixed(rng: random.Random) -> str:
    def part() -> str:
        sentence = rng.choice(SENTENCES)
        character = chr(rng.choice([rng.randrange(0x3400), rng.randrange(0xD800), rng.randrange(0x1F300, 0x1FB00)]))
        return rng.choice([sentence, sentence[rng.randrange(len(sentence)):][:9], rng.choice(ODDITIES), character])

    return "".join(part() for _ in range(rng.randrange(300 if rng.random() < 0.005 else 10)))


def answers(name: str, texts: dict[str, list[str]]) -> dict[str, Any]:
    from sentence_transformers import SentenceTransformer
    from tokenizers import Tokenizer

    folder = fetch(name)
    model, tokenizer = SentenceTransformer(folder, device="cpu"), Tokenizer.from_file(folder + "/tokenizer.json")
    tokenizer.no_padding()
    tokenizer.enable_truncation(model.max_seq_length)
    return {"name": name, "folder": folder, "tokens": [one.ids for one in tokenizer.encode_batch(texts["mixed"])],
            "short": model.encode(texts["short"]).tolist(), "long": model.encode(texts["long"], batch_size=1).tolist()}


def main() -> None:
    if sys.argv[1] == "fetch":
        print(*map(fetch, NAMES), sep="\n")
        return
    rng = random.Random(1)
    texts = {"mixed": [mixed(rng) for _ in range(10_000)], "short": SENTENCES,
             "long": [" ".join(SENTENCES[:8]), " ".join(rng.choices(SENTENCES, k=80))]}
    Path(sys.argv[1]).write_text(json.dumps({**texts, "encoders": [answers(name, texts) for name in NAMES]}))


if __name__ == "__main__":
    main()
