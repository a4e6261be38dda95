"""The numbers that choir makes of texts and hashed ids. This file needs only the standard library.

A column is its entry in a schema, such as {"kind": "text", "length": 64, "buckets": 20000, "words": 2}.
A character that is newer than this Python's or choir's Unicode tables may give other numbers.
"""

import itertools
import re
import unicodedata
from collections.abc import Iterator, Mapping
from typing import Any

_BITS = 2**64 - 1
# What Go calls white space. str.strip() takes four control characters more.
_BLANKS = "\t\n\v\f\r \x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))
# The scripts Han, Hiragana and Katakana of Unicode 17, which unicodedata does not know.
_UNSPACED = re.compile(
    "[\u2e80-\u2e99\u2e9b-\u2ef3\u2f00-\u2fd5\u3005\u3007\u3021-\u3029\u3038-\u303b\u3041-\u3096\u309d-\u309f"
    "\u30a1-\u30fa\u30fd-\u30ff\u31f0-\u31ff\u32d0-\u32fe\u3300-\u3357\u3400-\u4dbf\u4e00-\u9fff\uf900-\ufa6d"
    "\ufa70-\ufad9\uff66-\uff6f\uff71-\uff9d\U00016fe2\U00016fe3\U00016ff0-\U00016ff6\U0001aff0-\U0001aff3"
    "\U0001aff5-\U0001affb\U0001affd\U0001affe\U0001b000-\U0001b122\U0001b132\U0001b150-\U0001b152\U0001b155"
    "\U0001b164-\U0001b167\U0001f200\U00020000-\U0002a6df\U0002a700-\U0002b81d\U0002b820-\U0002cead"
    "\U0002ceb0-\U0002ebe0\U0002ebf0-\U0002ee5d\U0002f800-\U0002fa1d\U00030000-\U0003134a\U00031350-\U00033479]"
)


def hashed_id(text: str, column: Mapping[str, Any]) -> int:
    """Returns the number of an id in a column with `hashed: true`, or 0 for an empty text."""
    text, low = tidy(text), int(column.get("min", 0))
    return low + _hash(text.encode(), int(column["max"]) - low + 1) if text else 0


def folded_id(text: str) -> str:
    """Returns the spelling that a schema with `foldIds: true` hashes: 77 for 77.0 or 77,0, and single spaces."""
    text = re.sub(f"[{_BLANKS}]+", " ", tidy(text))
    if re.fullmatch(r"[1-9][0-9]{0,2}[.,]000", text):  # it may mean 1 or 1000
        return text
    return re.sub(r"^(-?[0-9]+)[.,]0+$", r"\1", text)


def folded_category(text: str) -> str:
    """Like folded_id, but a category is no id, so 1.000 is 1."""
    return re.sub(r"^([0-9]+)\.000$", r"\1", folded_id(text))


def text_ids(text: str, column: Mapping[str, Any]) -> list[int]:
    """Returns the ids of a text's first n-grams, and zeros up to the column's length."""
    seed = int(column.get("seed", 0)).to_bytes(8, "little")
    grams = _grams(_words(tidy(text)), column.get("words", 0), column.get("characters", 0))
    ids = [1 + _hash(seed + gram.encode(), column["buckets"]) for gram in itertools.islice(grams, column["length"])]
    return ids + [0] * (column["length"] - len(ids))


def tidy(text: str) -> str:
    """Trims and composes a value, as choir does with every value that it reads."""
    return unicodedata.normalize("NFC", text.strip(_BLANKS))


def _hash(message: bytes, values: int) -> int:
    """Returns a number from 0 to values - 1: FNV-1a, finished as in MurmurHash3."""
    h = 14695981039346656037
    for byte in message:
        h = (h ^ byte) * 1099511628211 & _BITS
    for factor in 0xFF51AFD7ED558CCD, 0xC4CEB9FE1A85EC53:
        h = (h ^ h >> 33) * factor & _BITS
    return (h ^ h >> 33) * values >> 64


def _grams(words: list[str], most_words: int, most_characters: int) -> Iterator[str]:
    """Yields each n-gram behind the letter of its kind."""
    for n in range(1, most_words + 1):
        for i in range(len(words) - n + 1):
            yield "w" + " ".join(words[i : i + n])
    for word in words:
        framed = f"<{word}>"
        for n in range(3, min(most_characters, len(framed) - 1) + 1):
            for i in range(len(framed) - n + 1):
                yield "c" + framed[i : i + n]


def _words(text: str) -> list[str]:
    words = [""]
    for c, following in zip(text, text[1:] + " ", strict=False):
        lower = c.lower()[0]  # İ alone lowers to two characters
        if c == "\ufffd":
            words.append("")
        elif c == "%" or unicodedata.category(c)[0] == "S" or _UNSPACED.match(c):
            words += [lower, ""]
        elif _in_word(c):
            words[-1] += lower
        elif c in "'’" and words[-1] and _in_word(following):
            words[-1] += "'"
        else:
            words.append("")
    return [word for word in words if word]


def _in_word(c: str) -> bool:
    return unicodedata.category(c)[0] in "LMN"
