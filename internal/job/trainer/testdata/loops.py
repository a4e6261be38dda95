"""PyTorch loops for correction_test.go. The job's name is the call to make. Each gradient is 1."""

import contextlib
import gc
import socket
from typing import Any

import choir
import opacus
import torch

RATE = 0.25
net = torch.nn.Linear(1, 1)
torch.nn.init.zeros_(net.weight)
torch.nn.init.zeros_(net.bias)
task = choir.Task({})


def loss(model: Any = net) -> Any:
    return model(torch.ones(1, 1)).mean()


def sgd(*parameters: Any, **options: Any) -> Any:
    return torch.optim.SGD(parameters or net.parameters(), lr=RATE, **options)


sgd()  # imports the rest of PyTorch
gc.collect()
gc.freeze()  # or each loop's collection would go through all of that
early = [sgd()]


def made_before_serve() -> None:
    """Takes the steps with an optimiser that outlives its round. Any other loop drops it."""
    plain(early[0])


def plain(optimiser: Any, parts: int = 1, batches: int = 2, clip: float = 0, sign: int = 1) -> None:
    for _ in range(batches):
        net.zero_grad()
        for _ in range(parts):
            (sign * loss() / parts).backward()
        if clip:  # above the norm of the gradient, and below that of the corrected one
            torch.nn.utils.clip_grad_norm_(net.parameters(), clip)
        optimiser.step()


class Subclass(torch.optim.SGD):
    def __init__(self) -> None:
        super().__init__(net.parameters(), lr=RATE)

    def step(self) -> None:
        super().step()


class Unscaling(Subclass):
    _step_supports_amp_scaling = True

    def step(self, grad_scaler: Any = None) -> None:
        super().step()


class Wrapper(torch.optim.Optimizer):
    """Replaces the gradients, and passes on some of its steps."""

    def __init__(self, inner: Any, every: int = 1) -> None:
        super().__init__(net.parameters(), {})
        self.inner, self.every, self.calls = inner, every, 0

    def step(self) -> None:
        self.calls += 1
        for p in net.parameters():
            p.grad = torch.ones_like(p)
        if self.calls % self.every == 0:
            (self.inner[0] if isinstance(self.inner, list) else self.inner).step()


def scaled(optimiser: Any, unscale: bool = False, batches: int = 3) -> None:
    """The first batch overflows, so its step is skipped."""
    scaler = torch.amp.GradScaler("cpu")
    for factor in [torch.inf, 1, 1][:batches]:
        optimiser.zero_grad()
        scaler.scale(factor * loss()).backward()
        if unscale:
            scaler.unscale_(optimiser)
        scaler.step(optimiser)
        scaler.update()


def private(parts: int) -> None:
    """With several parts, all steps but the last of a batch are virtual."""
    model = opacus.GradSampleModule(net)
    optimiser = opacus.optimizers.DPOptimizer(sgd(), noise_multiplier=0, max_grad_norm=2, expected_batch_size=parts)
    for part in 2 * list(range(parts)):
        optimiser.zero_grad()
        optimiser.signal_skip_step(part < parts - 1)
        loss(model).backward()
        optimiser.step()
    model.to_standard_module()
    for p in net.parameters():
        del p.summed_grad


def closure() -> Any:
    net.zero_grad()
    value = loss()
    value.backward()
    return value.detach()


def with_closure() -> None:
    optimiser = sgd()
    optimiser.step(closure)
    optimiser.step(closure=closure)


def lbfgs() -> None:
    torch.optim.LBFGS(net.parameters(), line_search_fn="strong_wolfe").step(closure)


def two_optimisers() -> None:
    optimisers = sgd(net.weight), sgd(net.bias)
    for optimiser in 2 * optimisers:
        closure()
        optimiser.step()


def one_gradient_twice() -> None:
    optimiser = sgd()
    closure()
    optimiser.step()
    optimiser.step()


def bias_without_gradient() -> None:
    optimiser = sgd()
    for _ in range(2):
        optimiser.zero_grad()
        net.weight.sum().backward()
        optimiser.step()


def unfrozen_in_loop() -> None:
    net.requires_grad_(True)
    plain(sgd())
    net.requires_grad_(False)


def late_optimiser(clear: bool) -> None:
    closure()
    if clear:
        plain(sgd())
    else:
        sgd().step()


def own_term(first: bool = True) -> None:
    task.corrected = first
    optimiser = sgd()
    for _ in range(2):
        optimiser.zero_grad()
        (loss() + task.mu / 2 * sum(p.square().sum() for p in net.parameters())).backward()
        optimiser.step()
    task.corrected = True


def own_correction(*names: str) -> None:
    optimiser = sgd()
    for _ in range(2):
        closure()
        for name in names:
            p = getattr(net, name)
            p.grad += task.correction(name, p.detach())
        optimiser.step()


def descend(*parameters: Any) -> None:
    for p in parameters or net.parameters():
        p.data -= RATE * p.grad


def manual(parts: int = 1, discard: bool = False) -> None:
    for _ in range(2):
        if discard:
            closure()
        net.zero_grad(set_to_none=False)
        for _ in range(parts):
            (loss() / parts).backward()
        descend()


def functional(parts: int = 1) -> None:
    for _ in range(2):
        each = [torch.autograd.grad(loss() / parts, list(net.parameters())) for _ in range(parts)]
        for p, *gradients in zip(net.parameters(), *each, strict=False):
            p.data -= RATE * sum(gradients)


def half_manual() -> None:
    optimiser = sgd(net.weight)
    for _ in range(2):
        closure()
        optimiser.step()
        descend(net.bias)


def partial(optimiser: Any, parts: int = 1) -> None:
    """Never clears the gradients of parameters that the optimiser does not hold."""
    for _ in range(2):
        optimiser.zero_grad()
        for _ in range(parts):
            (loss() / parts).backward()
        optimiser.step()


def measure() -> None:
    """Sums gradients without a step, as for Fisher information."""
    net.zero_grad()
    for _ in range(3):
        loss().backward()


def slow_bias() -> None:
    """Steps the bias once, with the gradients of two steps of the weight."""
    for _ in range(2):
        net.weight.grad = None
        loss().backward()
        descend(net.weight)
    descend(net.bias)


def manual_correction(first: bool) -> None:
    for _ in range(2):
        if not first:
            closure()
        corrections = [task.correction(name, p.detach()) for name, p in net.named_parameters()]
        if first:
            closure()
        for p, correction in zip(net.parameters(), corrections, strict=False):
            p.data -= RATE * (p.grad + correction)


def manual_private() -> None:
    loss(opacus.GradSampleModule(net)).backward()
    for p in net.parameters():
        p.data -= RATE * p.grad_sample.mean(0)


def unused_optimiser() -> None:
    optimiser = sgd()
    manual()
    optimiser.zero_grad()


def after_an_error() -> None:
    optimiser = sgd()
    optimiser.step(closure)
    with contextlib.suppress(ZeroDivisionError):
        optimiser.step(lambda: 1 / 0)
    optimiser.step(closure)


def bias_on_a_copy() -> None:
    bias = torch.nn.Parameter(net.bias.detach().clone())
    optimiser = sgd(net.weight, bias)
    (net.weight + bias).sum().backward()
    optimiser.step()
    net.bias.data.copy_(bias)


@choir.trainer
def train(model: Any, rows: Any, given: choir.Task) -> None:
    global task
    task = given
    if task.job != "made_before_serve()":
        early.clear()
    gc.collect()  # the optimisers of other loops
    if task.job != "unfrozen_in_loop()":
        net.requires_grad_(True)
    net.zero_grad()
    eval(task.job)


def listen(self: socket.socket, listen: Any = socket.socket.listen) -> None:
    listen(self)
    print("listening", flush=True)


socket.socket.listen = listen  # type: ignore[method-assign, assignment]
choir.serve(net)
