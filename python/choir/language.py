"""Fine-tunes a causal language model with LoRA, and generates its replies.

Write a job's initial model once:

    python3 -m choir.language HuggingFaceTB/SmolLM2-135M-Instruct --save start.safetensors

Then name the same base in each node's configuration. The job supplies the adapter's settings.

    trainer: {command: [python3, -m, choir.language, HuggingFaceTB/SmolLM2-135M-Instruct]}

The job's label must be a kept text. The row's other kept texts form the prompt.
"""

import argparse
import importlib.util
import os
import sys

from . import serve

_NAME = "choir.language"
_LIBRARIES = ("torch", "transformers", "peft")
_SAVE_DEFAULTS = {"rank": 8, "alpha": 16, "targets": None, "seed": 0}


def main() -> None:
    """Does what the command line says."""
    flags = _parse()
    missing = [name for name in _LIBRARIES if importlib.util.find_spec(name) is None]
    if missing:
        sys.exit(f"{_NAME}: error: missing libraries: {', '.join(missing)}\n"
                 f"hint: run {sys.executable} -m pip install {' '.join(_LIBRARIES)}, "
                 "or pip install '.[language]' in a clone of choir")
    os.environ["HF_HUB_DISABLE_PROGRESS_BARS"] = "1"  # the node logs the output line by line
    from ._language import LanguageTrainer  # takes seconds, which --help should not

    try:
        trainer = LanguageTrainer(flags.base)
        if flags.save:
            trainer.save_initial(flags.save, flags.rank, flags.alpha, flags.targets, flags.seed)
            return
        serve(trainer)
    except (ValueError, OSError) as error:
        sys.exit(f"{_NAME}: error: {error}")


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog=f"python3 -m {_NAME}", description=__doc__, allow_abbrev=False,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("base", metavar="BASE",
                        help="the base model: a folder, or a name on the Hugging Face Hub")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--save", metavar="FILE", help="write a job's initial model and exit")
    mode.add_argument("--socket", metavar="PATH", help="serve a node that has trainer.socket")
    save = parser.add_argument_group("options for --save")
    save.add_argument("--rank", type=int, metavar="N", help="LoRA's rank (default: 8)")
    save.add_argument("--alpha", type=int, metavar="N",
                      help="LoRA's alpha; the update is scaled by alpha / rank (default: 16)")
    save.add_argument("--targets", metavar="NAMES",
                      help="the layers to adapt, such as q_proj,v_proj, or all-linear (default: "
                           "peft's choice for the architecture, or else all-linear)")
    save.add_argument("--seed", type=int, metavar="N",
                      help="seed of the adapter's initial values (default: 0)")
    flags = parser.parse_args()
    for name, default in _SAVE_DEFAULTS.items():
        if getattr(flags, name) is None:
            setattr(flags, name, default)
        elif not flags.save:
            parser.error(f"--{name} needs --save; a node takes the adapter's settings from the job")
    if not (flags.save or flags.socket or "CHOIR_FD" in os.environ):
        parser.error("a choir node normally starts this trainer; "
                     "to run it manually, pass --save FILE or --socket PATH")
    return flags


if __name__ == "__main__":
    main()
