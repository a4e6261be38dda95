"""Baselines for a shop's experiments, with all rows in one place and without choir.

    python3 bench/pooled.py [next-item] [next-visit] [risk] [delivery]

It reads the repository's built-in tables, and prints test metrics on the splits of the experiments.
Those of networks are means of three seeds. It needs numpy, pandas, scikit-learn and torch.
"""

import gzip
import itertools
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from sklearn.metrics import average_precision_score, roc_auc_score
from torch import Tensor, nn

TABLES = Path(__file__).parent.parent / "internal/data/samples/tables"
PARTS = ("train", "test")
SEEDS = range(3)
WINDOW = 5  # number of last products that a recommender reads
SHOWN = 10


class Queries:
    """For each customer the products bought so far, and the next one. Products count from 1."""

    def __init__(self, histories: list[list[int]], targets: list[int]) -> None:
        self.histories, self.targets = histories, torch.tensor(targets)
        self.last = windows([(h, len(h)) for h in histories])

    def metrics(self, scores: Tensor, popularity: Tensor) -> np.ndarray:
        """Return HR@10 and NDCG@10 among the products not yet bought. Popular ones win ties."""
        scores = scores.clone()
        for row, history in zip(scores, self.histories, strict=True):
            row[[0, *history]] = -torch.inf
        order = popularity.argsort(descending=True, stable=True).argsort()
        own = scores.gather(1, self.targets[:, None])
        ahead = (scores > own) | ((scores == own) & (order < order[self.targets, None]))
        rank = ahead.sum(dim=1).numpy()
        return np.array([np.mean(rank < SHOWN), np.mean((rank < SHOWN) / np.log2(rank + 2))])


class Purchases:
    """Each customer's first purchases of products, split by the last two items or visits."""

    def __init__(self, by_visit: bool) -> None:
        splits = []
        for line in gzip.decompress((TABLES / "purchases/visits.txt.gz").read_bytes()).splitlines():
            visits = [[int(item) for item in visit.split()] for visit in line.split(b",")[1:]]
            items = list(itertools.chain(*visits))
            starts = [0, *itertools.accumulate(map(len, visits[:-1]))] if by_visit else range(len(items))
            if len(starts) >= 3:
                splits.append((items, starts[-2], starts[-1]))
        self.ids = max(max(items) for items, _, _ in splits) + 1
        self.train = [items[:a] for items, a, _ in splits]
        self.validation = Queries(self.train, [items[a] for items, a, _ in splits])
        self.test = Queries([items[: a + 1] for items, a, _ in splits], [items[b] for items, _, b in splits])
        self.before = windows([(h, i) for h in self.train for i in range(len(h))])
        self.bought = torch.tensor([item for h in self.train for item in h])
        self.popularity = self.bought.bincount(minlength=self.ids).float()


def windows(places: list[tuple[list[int], int]]) -> Tensor:
    """Return the products before each place in a history, the latest first; 0 is none."""
    return torch.tensor([(h[max(0, i - WINDOW) : i][::-1] + [0] * WINDOW)[:WINDOW] for h, i in places])


def by_popularity(p: Purchases) -> np.ndarray:
    return p.test.metrics(p.popularity.expand(len(p.test.targets), -1), p.popularity)


def by_counts(p: Purchases, damping: float) -> np.ndarray:
    """Count pairs of near products in both directions. Distance d has the weight 1/d.

    A product's score is divided by its popularity to the power of damping.
    """
    pairs = torch.zeros(p.ids, p.ids, dtype=torch.float64)
    for d in range(WINDOW):
        weight = torch.tensor(1 / (d + 1), dtype=torch.float64)
        pairs.index_put_((p.before[:, d], p.bought), weight, accumulate=True)
    pairs[0] = 0
    pairs = pairs + pairs.T
    scores = torch.zeros(len(p.test.targets), p.ids, dtype=torch.float64)
    for d in range(WINDOW):
        scores += pairs[p.test.last[:, d]] / (d + 1)
    return p.test.metrics(scores / p.popularity.clamp(min=1) ** damping, p.popularity)


class Recommender(nn.Module):
    """A softmax over the products, from a weighted sum of the last products' embeddings."""

    def __init__(self, ids: int) -> None:
        super().__init__()
        self.embedding, self.output = nn.Embedding(ids, 64, padding_idx=0), nn.Linear(64, ids)
        self.embedding.weight.data *= 0.1
        self.places = nn.Parameter(torch.ones(WINDOW, 64) / torch.arange(1, WINDOW + 1)[:, None])

    def forward(self, last: Tensor) -> Tensor:
        return self.output((self.places * self.embedding(last)).sum(dim=1))


def epochs(net: nn.Module, loss: nn.Module, x: Tensor, y: Tensor, rate: float, batch: int) -> Iterator[None]:
    """Train with Adam, and yield after each epoch."""
    adam = torch.optim.Adam(net.parameters(), rate)
    while True:
        for rows in torch.randperm(len(x)).split(batch):
            adam.zero_grad()
            loss(net(x[rows]), y[rows]).backward()
            adam.step()
        yield


def by_network(p: Purchases, seed: int) -> np.ndarray:
    """Stop when the NDCG of the validation rows has not risen for two epochs."""
    torch.manual_seed(seed)
    net, best, tested, worse = Recommender(p.ids), -1.0, np.zeros(2), 0
    for _ in epochs(net, nn.CrossEntropyLoss(), p.before, p.bought, 0.003, 512):
        with torch.no_grad():
            ndcg = p.validation.metrics(net(p.validation.last), p.popularity)[1]
            worse += 1
            if ndcg > best:
                best, tested, worse = ndcg, p.test.metrics(net(p.test.last), p.popularity), 0
        if worse == 2:
            break
    return tested


@dataclass
class MLP:
    """A network with one hidden layer, and how it is trained."""

    hidden: int
    loss: nn.Module
    rate: float
    batch: int
    epochs: int

    def answers(self, inputs: pd.DataFrame, label: pd.Series) -> Iterator[np.ndarray]:
        """Train on the part train, and yield for each seed the answers for the part test."""
        x, test = (torch.tensor(inputs.loc[part].to_numpy(np.float32)) for part in PARTS)
        y = torch.tensor(label["train"].to_numpy(np.float32))
        for seed in SEEDS:
            torch.manual_seed(seed)
            net = nn.Sequential(nn.Linear(x.shape[1], self.hidden), nn.ReLU(), nn.Linear(self.hidden, 1), nn.Flatten(0))
            training = epochs(net, self.loss, x, y, self.rate, self.batch)
            for _ in range(self.epochs):
                next(training)
            yield net(test).detach().numpy()


def read_table(name: str) -> pd.DataFrame:
    """Return a built-in table. The first level of its index is the part."""
    return pd.concat({part: pd.read_csv(TABLES / name / f"{part}.csv.gz") for part in PARTS})


def show(what: str, figures: list[np.ndarray]) -> None:
    print(f"{what}: " + ", ".join(f"{x:.4f}" for x in np.mean(figures, axis=0)), flush=True)


def show_counts(name: str, p: Purchases) -> None:
    show(f"{name} by popularity, HR@10 and NDCG@10", [by_popularity(p)])
    show(f"{name} by counts, HR@10 and NDCG@10", [by_counts(p, 0)])
    show(f"{name} by damped counts, HR@10 and NDCG@10", [by_counts(p, 0.5)])


def next_item() -> None:
    p = Purchases(by_visit=False)
    show_counts("next-item", p)
    show("next-item by a network, HR@10 and NDCG@10", [by_network(p, seed) for seed in SEEDS])


def next_visit() -> None:
    show_counts("next-visit", Purchases(by_visit=True))


def risk() -> None:
    s = read_table("loans")
    columns = [
        np.log10(s.amount) - 5,
        (s.guaranteed_percent - 70) / 50,
        np.log10(1 + s[["employees", "jobs_created", "jobs_kept"]]),
        *(pd.get_dummies(s[c]) for c in ("new_business", "franchise", "area", "revolving", "short_form")),
        *(pd.get_dummies(s[c]) for c in ("sector", "year")),
    ]
    mlp = MLP(hidden=32, loss=nn.BCEWithLogitsLoss(), rate=0.001, batch=64, epochs=20)
    answers, truth = mlp.answers(pd.concat(columns, axis=1), s.charged_off), s.charged_off["test"]
    figures = [np.array([roc_auc_score(truth, a), average_precision_score(truth, a)]) for a in answers]
    show("risk, AUC and average precision", figures)


def delivery() -> None:
    s = read_table("trips")
    start = pd.to_datetime(s.start).dt
    columns = [np.log(s.miles), s.miles / 10]
    kind_of_day = start.day_of_week.clip(lower=4)  # working day, Saturday, Sunday
    columns += [pd.get_dummies(c) for c in (start.hour, kind_of_day, s.pickup, s.dropoff)]
    mean, deviation = s.minutes["train"].mean(), s.minutes["train"].std()
    mlp = MLP(hidden=32, loss=nn.MSELoss(), rate=0.002, batch=128, epochs=15)
    answers = mlp.answers(pd.concat(columns, axis=1), (s.minutes - mean) / deviation)
    errors = [mean + deviation * a - s.minutes["test"] for a in answers]
    show("delivery, RMSE", [np.array([np.sqrt(np.mean(e**2))]) for e in errors])


JOBS: dict[str, Callable[[], None]] = {
    "next-item": next_item,
    "next-visit": next_visit,
    "risk": risk,
    "delivery": delivery,
}

if __name__ == "__main__":
    names = sys.argv[1:] or list(JOBS)
    if set(names) - set(JOBS):
        sys.exit(__doc__)
    torch.set_num_threads(1)
    for name in names:
        JOBS[name]()
