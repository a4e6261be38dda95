"""Compares what a command printed as JSON before and now.

All that was there must be there with the same value. What is new does not matter.
"""
import argparse
import json
import math
import sys

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--rounded", action="store_true", help="floats may differ in their last digits")
parser.add_argument("files", nargs=2, help="before and now")
parser.add_argument("ignored", nargs="*", help="keys whose values may change")
args = parser.parse_args()


def close(before, now):
    return args.rounded and isinstance(before, float) and math.isclose(before, now, rel_tol=1e-3, abs_tol=1e-5)


def compare(before, now, path=""):
    if isinstance(before, dict):
        for key in before.keys() - set(args.ignored):
            if not isinstance(now, dict) or key not in now:
                sys.exit(f"{path}.{key} is gone")
            compare(before[key], now[key], f"{path}.{key}")
    elif isinstance(before, list):
        if not isinstance(now, list) or len(before) != len(now):
            sys.exit(f"{path}: {len(before)} entries before, now {len(now) if isinstance(now, list) else now}")
        for i, (a, b) in enumerate(zip(before, now)):
            compare(a, b, f"{path}[{i}]")
    elif before != now and not close(before, now):
        sys.exit(f"{path}: {before} before, {now} now")


compare(*(json.load(open(name)) for name in args.files))
