"""Baselines for a shop's experiments, with all rows in one place and without choir.

    CHOIR_DATA=DIR python3 bench/pooled.py [next-item] [next-visit] [risk] [delivery]

It prints test metrics on the splits of the built-in experiments; those of networks are means of
three seeds. DIR has online-retail, sba-loans and green-taxi. It needs numpy, pandas, scikit-learn
and torch.
"""

import os
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from sklearn.metrics import average_precision_score, roc_auc_score
from torch import Tensor, nn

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

    def __init__(self, data: Path, by_visit: bool) -> None:
        lines = pd.read_csv(data / "online-retail/purchases.csv.gz")
        self.ids = lines.item.max() + 2
        splits = []
        for _, own in lines.drop_duplicates(["customer", "item"]).groupby("customer"):
            starts = np.flatnonzero(~own.invoice.duplicated()) if by_visit else np.arange(len(own))
            if len(own) >= 5 and len(starts) >= 3:
                splits.append((list(own.item + 1), starts[-2], starts[-1]))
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
    """Train with Adam, one more epoch for each element."""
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


def perceptron_answers(
    inputs: pd.DataFrame, label: pd.Series, test: Tensor, loss: nn.Module, rate: float, batch: int, passes: int
) -> Iterator[np.ndarray]:
    """Yield for each seed the answers of a perceptron with 32 hidden units for the test rows."""
    x, y = torch.tensor(inputs.to_numpy(np.float32)), torch.tensor(label.to_numpy(np.float32))
    for seed in SEEDS:
        torch.manual_seed(seed)
        net = nn.Sequential(nn.Linear(x.shape[1], 32), nn.ReLU(), nn.Linear(32, 1), nn.Flatten(0))
        training = epochs(net, loss, x[~test], y[~test], rate, batch)
        for _ in range(passes):
            next(training)
        yield net(x[test]).detach().numpy()


def show(what: str, figures: list[np.ndarray]) -> None:
    print(f"{what}: " + ", ".join(f"{x:.4f}" for x in np.mean(figures, axis=0)), flush=True)


def show_counts(name: str, p: Purchases) -> None:
    show(f"{name} by popularity, HR@10 and NDCG@10", [by_popularity(p)])
    show(f"{name} by counts, HR@10 and NDCG@10", [by_counts(p, 0)])
    show(f"{name} by damped counts, HR@10 and NDCG@10", [by_counts(p, 0.5)])


def next_item(data: Path) -> None:
    p = Purchases(data, by_visit=False)
    show_counts("next-item", p)
    show("next-item by a network, HR@10 and NDCG@10", [by_network(p, seed) for seed in SEEDS])


def next_visit(data: Path) -> None:
    show_counts("next-visit", Purchases(data, by_visit=True))


def risk(data: Path) -> None:
    s = pd.read_csv(data / "sba-loans/loans.csv.gz")
    sector = (s.naics // 10000).replace({32: 31, 33: 31, 45: 44, 49: 48})
    columns = [
        np.log10(s.gr_appv) - 5,
        2 * (s.sba_appv / s.gr_appv - 0.7),
        np.log10(1 + s[["no_emp", "create_job", "retained_job"]]),
        s.new_exist == 2,
        s.franchise_code > 1,
        s.low_doc == "Y",
        pd.get_dummies(s.rev_line_cr),
        *(pd.get_dummies(c, drop_first=True) for c in (s.urban_rural, sector, s.approval_fy)),
    ]
    test = torch.arange(len(s)) % 5 == 4
    answers = perceptron_answers(pd.concat(columns, axis=1), s.default, test, nn.BCEWithLogitsLoss(), 0.001, 64, 20)
    truth = s.default[test.numpy()]
    figures = [np.array([roc_auc_score(truth, a), average_precision_score(truth, a)]) for a in answers]
    show("risk, AUC and average precision", figures)


def delivery(data: Path) -> None:
    s = pd.read_csv(data / "green-taxi/trips.csv.gz")
    borough = s.dropoff.map(pd.read_csv(data / "green-taxi/zones.csv", index_col="zone").borough)
    weekday = (s.minute // 1440 + 4) % 7
    columns = [np.log(s.miles), s.miles / 10, weekday == 5, weekday == 6]
    columns += [pd.get_dummies(c) for c in (s.minute // 60 % 24, borough, s.zone, s.dropoff)]
    test, spread = torch.tensor(s.minute >= 34560), 8  # from 25 March; minutes
    label = (s.seconds / 60 - 13) / spread
    answers = perceptron_answers(pd.concat(columns, axis=1), label, test, nn.MSELoss(), 0.002, 128, 15)
    truth = label[test.numpy()]
    show("delivery, RMSE", [np.array([spread * np.sqrt(np.mean((a - truth) ** 2))]) for a in answers])


JOBS: dict[str, Callable[[Path], None]] = {
    "next-item": next_item,
    "next-visit": next_visit,
    "risk": risk,
    "delivery": delivery,
}

if __name__ == "__main__":
    names = sys.argv[1:] or list(JOBS)
    if not os.environ.get("CHOIR_DATA") or set(names) - set(JOBS):
        sys.exit(__doc__)
    torch.set_num_threads(1)
    for name in names:
        JOBS[name](Path(os.environ["CHOIR_DATA"]))
