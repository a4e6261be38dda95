"""Hands a trainer over to choir before Python reads its script, which may be broken or missing.

A node puts this file on PYTHONPATH when it needs a saved copy of the script in CHOIR_SCRIPT.
"""

import importlib
import os
import sys


def installed(script: str) -> tuple[str, str] | None:
    """Returns the script's path and the start of sys.path, if this process is about to run it."""
    if sys.argv[0] != "-m":
        path = os.path.realpath(sys.argv[0])
        return (sys.argv[0], os.path.dirname(path)) if path.endswith("/" + script) else None
    name = sys.orig_argv[-len(sys.argv)].replace(".", "/")
    if script not in (name + ".py", name + "/__main__.py"):
        return None
    for folder in [os.getcwd(), *sys.path]:
        if os.path.exists(os.path.join(folder, script.split("/")[0])):
            return os.path.join(folder, script), os.getcwd()
    return None


def hand_over(path: str, first: str) -> None:
    """Returns only if choir is not on the usual path. The script may then find it by itself."""
    del os.environ["CHOIR_SCRIPT"]
    paths = [p for p in os.environ.pop("PYTHONPATH").split(os.pathsep) if p != here]
    if paths:
        os.environ["PYTHONPATH"] = os.pathsep.join(paths)
    sys.path.insert(0, first)
    try:
        from choir import launch
    except ImportError:
        sys.modules.pop("choir", None)
        return
    finally:
        sys.path.remove(first)
    launch(path)


here = os.path.dirname(__file__)
sys.path.remove(here)
found = installed(os.environ["CHOIR_SCRIPT"])
if found:
    hand_over(*found)
# Run the file that this one hides. Python ignores the error if there is none.
del sys.modules["sitecustomize"]
importlib.import_module("sitecustomize")
