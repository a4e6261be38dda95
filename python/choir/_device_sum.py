"""The exact sum of an experiment's updates, on the accelerator that trains them.

It has the same bits as the sum that choir computes from single updates. proto/trainer.md has the rule.
"""

import math
from collections.abc import Iterable, Mapping, Sequence

import torch

TILE = 8192  # values
BITS = 22  # of a rounded value, beside its sign
EXACT_BITS = 53  # of a float64
# Beyond these exponents of a tile's step, choir adds the update itself, or reports a divergence.
MIN_EXPONENT = -64
MAX_EXPONENT = 42


class DeviceSum:
    """Each tile is a row. A tensor starts a new row, and zeros fill its last one."""

    def __init__(self, shapes: Mapping[str, Sequence[int]], device: torch.device) -> None:
        self.names = list(shapes)
        self.device = device
        rows = [math.ceil(math.prod(shape) / TILE) for shape in shapes.values()]
        self._delta = torch.zeros(sum(rows), TILE, dtype=torch.float32, device=device)
        self._total = torch.zeros_like(self._delta, dtype=torch.float64)
        self._views = [part.view(-1)[:math.prod(shape)].view(shape)
                       for part, shape in zip(self._delta.split(rows), shapes.values(), strict=True)]
        # Each total is a multiple of 2 ** lowest, and its magnitude is at most the bound.
        self._lowest = torch.full([sum(rows)], MAX_EXPONENT, dtype=torch.int64, device="cpu")
        self._bound = torch.zeros_like(self._lowest, dtype=torch.float64)

    def add(self, pairs: Iterable[tuple[torch.Tensor, torch.Tensor]], weight: int) -> bool:
        """Adds an update, given each tensor after and before training, unless the sum would not be exact."""
        for view, (after, before) in zip(self._views, pairs, strict=True):
            torch.sub(after, before, out=view)
        least, most = self._delta.aminmax(dim=1)
        top = torch.maximum(-least, most).cpu()
        exponent = top.frexp().exponent.long() - BITS
        if not (top.isfinite() & (exponent >= MIN_EXPONENT) & (exponent <= MAX_EXPONENT)).all():
            return False

        changed = top > 0
        factor = weight * power_of_two(exponent)
        lowest = torch.where(changed, self._lowest.minimum(exponent), self._lowest)
        bound = self._bound + changed * factor * 2**BITS
        if (bound >= power_of_two(lowest + EXACT_BITS)).any():
            return False

        self._delta.mul_(power_of_two(-exponent).to(self._delta)[:, None]).round_()
        self._total.addcmul_(self._delta, factor.to(self.device)[:, None])
        self._lowest = lowest
        self._bound = bound
        return True

    def take(self, first: int, count: int, out: memoryview) -> list[int]:
        """Moves some tiles to out as int64, and returns the exponents of their units."""
        rows = slice(first, first + count)
        exponents = self._lowest[rows].tolist()
        total = self._total[rows].mul_(power_of_two(-self._lowest[rows]).to(self.device)[:, None])
        torch.frombuffer(out, dtype=torch.int64, count=total.numel()).copy_(total.view(-1).long())
        total.zero_()
        self._lowest[rows] = MAX_EXPONENT
        self._bound[rows] = 0
        return exponents


def power_of_two(exponent: torch.Tensor) -> torch.Tensor:
    """Returns float64 values. Unlike ldexp, which may call pow, this is exact everywhere."""
    return ((exponent + 1023) << 52).view(torch.float64)
