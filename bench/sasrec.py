"""A small SASRec (Kang and McAuley 2018) with a softmax over all items: the teacher of student.py."""

from collections.abc import Iterator

import torch
from torch import Tensor, nn

WIDTH, HEADS, BLOCKS, DROPOUT = 64, 2, 2, 0.1
WINDOW, STRIDE = 30, 20  # a window answers its last STRIDE places, so each has a past
EPOCHS, BATCH, RATE = 5, 32, 0.01


class Block(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.project = nn.Sequential(nn.LayerNorm(WIDTH), nn.Linear(WIDTH, 3 * WIDTH))
        self.feed = nn.Sequential(nn.LayerNorm(WIDTH), nn.Linear(WIDTH, WIDTH), nn.ReLU(), nn.Linear(WIDTH, WIDTH))

    def forward(self, x: Tensor) -> Tensor:
        q, k, v = self.project(x).unflatten(2, (3, HEADS, -1)).permute(2, 0, 3, 1, 4)
        x = x + nn.functional.scaled_dot_product_attention(q, k, v, is_causal=True).transpose(1, 2).flatten(2)
        out: Tensor = x + self.feed(x)
        return out


class SASRec(nn.Module):
    def __init__(self, ids: int) -> None:
        super().__init__()
        self.items = nn.Embedding.from_pretrained(0.05 * torch.randn(ids, WIDTH), freeze=False)  # type: ignore[no-untyped-call]
        self.places = nn.Parameter(0.05 * torch.randn(WINDOW, WIDTH))
        self.blocks = nn.Sequential(nn.Dropout(DROPOUT), *(Block() for _ in range(BLOCKS)), nn.LayerNorm(WIDTH))
        self.bias = nn.Parameter(torch.zeros(ids))

    def forward(self, earlier: Tensor, asked: Tensor) -> Tensor:
        """Return the logits of all ids, for each place of the windows that is asked."""
        states = self.blocks(self.items(earlier) * WIDTH**0.5 + self.places)
        return nn.functional.linear(states[asked], self.items.weight, self.bias)


def windows(customers: list[int], items: list[int]) -> tuple[Tensor, Tensor]:
    """Return for each place of each window the item before it, or 0, and the row that it answers, or -1."""
    rows_of: dict[int, list[int]] = {}
    for row, customer in enumerate(customers):
        rows_of.setdefault(customer, []).append(row)
    earlier, answered, past = [], [], WINDOW - STRIDE
    for rows in rows_of.values():
        before = [0] * (past + 1) + [items[row] for row in rows] + [0] * STRIDE
        for at in range(0, len(rows), STRIDE):
            earlier.append(before[at : at + WINDOW])
            answered.append(([-1] * past + rows[at : at + STRIDE] + [-1] * STRIDE)[:WINDOW])
    return torch.tensor(earlier), torch.tensor(answered)


def train(customers: list[int], items: list[int], ids: int) -> SASRec:
    torch.manual_seed(1)
    model, labels = SASRec(ids), torch.tensor(items)
    earlier, rows = windows(customers, items)
    optimiser = torch.optim.AdamW(model.parameters(), weight_decay=0.1, fused=True)
    steps = EPOCHS * -(-len(rows) // BATCH)
    schedule = torch.optim.lr_scheduler.OneCycleLR(optimiser, RATE, total_steps=steps, pct_start=0.1)
    for epoch in range(EPOCHS):
        total = 0.0
        for batch in torch.randperm(len(rows)).split(BATCH):
            asked = rows[batch] >= 0
            loss = nn.functional.cross_entropy(model(earlier[batch], asked), labels[rows[batch][asked]])
            optimiser.zero_grad()
            loss.backward()  # type: ignore[no-untyped-call]
            optimiser.step()
            schedule.step()
            total += loss.item() * int(asked.sum())
        print(f"teacher, epoch {epoch + 1}: loss {total / len(items):.3f}", flush=True)
    return model.eval()


@torch.no_grad()
def answer(model: SASRec, customers: list[int], items: list[int]) -> Iterator[tuple[Tensor, Tensor]]:
    """Yield batches of row numbers with their logits. A row's answer depends only on earlier rows."""
    earlier, rows = windows(customers, items)
    for some, answered in zip(earlier.split(BATCH), rows.split(BATCH), strict=True):
        yield answered[answered >= 0], model(some, answered >= 0)
