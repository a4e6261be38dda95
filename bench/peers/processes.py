"""The processes of a trial. Its namespace holds no others."""

import contextlib
import os
import re
import signal
import time
from collections.abc import Callable


def read(path: str) -> str:
    """Returns a file's text, or nothing if the file or its process is gone."""
    try:
        with open(path, errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def until(test: Callable[[], object], seconds: float, step: float = 0.1) -> bool:
    end = time.monotonic() + seconds
    while not test():
        if time.monotonic() > end:
            return False
        time.sleep(step)
    return True


def pids() -> list[int]:
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


def roles() -> dict[int, str]:
    """Returns each process's role. Children inherit it, also if they outlive their parent."""
    found = {pid: re.search(r"(?:^|\0)ROLE=(\w+)", read(f"/proc/{pid}/environ")) for pid in pids()}
    return {pid: match[1] for pid, match in found.items() if match}


def kill(role: str) -> None:
    """Kills all processes of a role, as when its machine dies."""
    if role not in roles().values():
        raise RuntimeError(f"{role} has no process to kill")
    while role in roles().values():
        for pid in [pid for pid, its in roles().items() if its == role]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.01)
