"""Distil a recommender from the best items of an attention model, and compare their hit rates.

    python bench/student.py DATA_DIR WORK_DIR

DATA_DIR has purchases.csv.gz of UCI's Online Retail, with the columns customer, minute and item
(from 0), in the order of time. A customer's product counts once, at its first purchase. The teacher
and the student learn from the first 90 % of these rows, and are measured on the rest. Every model
ranks all products that the customer has not bought yet.

It needs torch and numpy, and choir on the PATH or in $CHOIR. An existing WORK_DIR/teacher.pt is used
as it is. It fails if the student has less than 90 % of the teacher's hit rate.
"""

import csv
import gzip
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import sasrec
import torch
from torch import Tensor

BEST, SHOWN = 50, 10  # items of a row that the student is taught, and that count as a hit
LENGTH = 20  # of the student's history
START = 1_291_161_600  # minute 0, in seconds since 1970
SCHEMA = """name: next
unit: purchase
label: item
columns:
  - {name: customer, kind: id, hashed: true, owner: true, required: true}
  - {name: at, kind: time, required: true}
  - {name: history, kind: sequence, length: %d, max: %d, of: item, by: customer}
  - {name: item, kind: id, min: 1, max: %d, required: true}
"""


@dataclass
class Purchases:
    customers: list[int]
    minutes: list[int]
    items: list[int]  # from 1

    def write(self, path: Path, rows: int) -> None:
        lines = zip(self.customers[:rows], self.minutes, self.items, strict=False)
        path.write_text("customer,at,item\n" + "".join(f"c{c},{START + 60 * m},{i}\n" for c, m, i in lines))


def read(path: Path) -> Purchases:
    first: dict[tuple[int, int], int] = {}
    with gzip.open(path, "rt") as file:
        for line in csv.DictReader(file):
            first.setdefault((int(line["customer"]), int(line["item"]) + 1), int(line["minute"]))
    return Purchases([c for c, _ in first], list(first.values()), [i for _, i in first])


class Ranker:
    """Finds the best of the items that a row's customer has not bought before."""

    def __init__(self, p: Purchases) -> None:
        self.customers = torch.tensor(p.customers)
        self.bought_in = torch.full((max(p.customers) + 1, max(p.items) + 1), len(p.items), dtype=torch.int32)
        self.bought_in[p.customers, p.items] = torch.arange(len(p.items), dtype=torch.int32)
        self.bought_in[:, 0] = -1  # no item

    def best(self, rows: Tensor, scores: Tensor, k: int) -> tuple[Tensor, Tensor]:
        top = scores.masked_fill(self.bought_in[self.customers[rows]] < rows[:, None].int(), -torch.inf).topk(k)
        return top.indices, top.values


def teacher_outputs(p: Purchases, early: int, ranker: Ranker, weights: Path) -> Tensor:
    """Return for each row the teacher's best items, and then their logits."""
    ids = max(p.items) + 1
    if not weights.exists():
        torch.save(sasrec.train(p.customers[:early], p.items[:early], ids).state_dict(), weights)
    model, outputs = sasrec.SASRec(ids).eval(), torch.empty(len(p.items), 2 * BEST)
    model.load_state_dict(torch.load(weights))
    for rows, logits in sasrec.answer(model, p.customers, p.items):
        outputs[rows] = torch.cat(ranker.best(rows, logits, BEST), dim=1)
    return outputs


def popular_items(p: Purchases, early: int, ranker: Ranker) -> Tensor:
    counts = torch.tensor(p.items[:early]).bincount(minlength=max(p.items) + 1).float()
    later = torch.arange(early, len(p.items)).split(1000)
    return torch.cat([ranker.best(rows, counts.expand(len(rows), -1), SHOWN)[0] for rows in later])


def choir(work: Path, command: str) -> str:
    words = [os.environ.get("CHOIR", "choir"), *command.split()]
    return subprocess.run(words, cwd=work, check=True, stdout=subprocess.PIPE, text=True).stdout


def student_items(p: Purchases, early: int, ranker: Ranker, work: Path) -> Tensor:
    """A model file knows no customers, so this asks for 100 items and leaves out the bought ones, as a node would."""
    teacher = "--teacher-outputs best.npy --schema next.yaml --public early.csv"
    print(choir(work, f"model compress {teacher} --out . --force"))
    bought: dict[int, list[int]] = {}
    lines = []
    for customer, item in zip(p.customers, p.items, strict=True):
        history = bought.setdefault(customer, [])
        lines.append(f"c{customer},{' '.join(map(str, history[-LENGTH:]))}\n")
        history.append(item)
    (work / "later.csv").write_text("customer,history\n" + "".join(lines[early:]))
    answers = csv.DictReader(choir(work, "predict student.safetensors later.csv -k 100").splitlines())
    items = torch.tensor([[int(answer[f"item_{k + 1}"]) for k in range(100)] for answer in answers])
    rows = torch.arange(early, len(p.items))[:, None]
    had = ranker.bought_in[ranker.customers[rows], items] < rows
    return items.masked_fill(had, 0).gather(1, had.int().argsort(dim=1, stable=True))[:, :SHOWN]


def main(data: Path, work: Path) -> None:
    work.mkdir(parents=True, exist_ok=True)
    p = read(data / "purchases.csv.gz")
    early, ranker = len(p.items) * 9 // 10, Ranker(p)
    outputs = teacher_outputs(p, early, ranker, work / "teacher.pt")
    np.save(work / "best.npy", outputs[:early].numpy())
    p.write(work / "early.csv", early)
    (work / "next.yaml").write_text(SCHEMA % (LENGTH, max(p.items), max(p.items)))

    def hit_rate(name: str, items: Tensor) -> float:
        rate = float((items == torch.tensor(p.items[early:])[:, None]).any(dim=1).float().mean())
        print(f"{name}: HR@{SHOWN} {rate:.4f} on {len(items)} later rows", flush=True)
        return rate

    popularity = hit_rate("popularity", popular_items(p, early, ranker))
    teacher = hit_rate("teacher", outputs[early:, :SHOWN])
    student = hit_rate("student", student_items(p, early, ranker, work))
    print(f"the student has {student / teacher:.1%} of the teacher's hit rate")
    if teacher < 2 * popularity or student < 0.9 * teacher:
        sys.exit("want a teacher with twice the hit rate of popularity, and a student with 90 % of the teacher's")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), Path(sys.argv[2]))
