"""Fine-tunes a language model on three real nodes, and compares it with simple baselines.

    pip install '.[language]' openai pandas scikit-learn
    python3 bench/replies.py ./choir examples/replies

The job is masked and has the default settings, except for its three rounds.
Each node also trains alone for as many steps. Losses are computed here with plain peft
from the exported folders, and replies come from the first node through the openai client.
"""

import argparse
import json
import re
import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import numpy as np
import openai
import pandas as pd
import peft
import torch
import transformers
from parties import Site
from sklearn.feature_extraction.text import TfidfVectorizer

ROUNDS, STEPS = 3, 10  # STEPS is the default of local.steps
REPLY_TOKENS = 64


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


class Federation(Site):
    """A coordinator, and one node for each table of rows. Every fifth row is for validation."""

    def __init__(self, binary: str, base: str) -> None:
        super().__init__(binary)
        self.base, self.ports = base, list[int]()
        self.env = {**self.env, "HOME": str(Path.home()), "CHOIR_CONTEXT": str(self.home / "context"),
                    "CHOIR_PASSPHRASE_FILE": str(self.home / "secret"), "OMP_NUM_THREADS": "1"}
        (self.home / "secret").write_text("a passphrase for one benchmark")
        (self.home / "secret").chmod(0o600)

    def serve(self, kind: str, name: str, config: dict[str, Any], *flags: str) -> None:
        (self.home / f"{name}.yaml").write_text(json.dumps({"name": name, "dir": name, **config}))
        with (self.home / "log").open("a") as log:
            process = subprocess.Popen([self.binary, kind, "--config", f"{name}.yaml", *flags],
                                       cwd=self.home, env=self.env, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.terminate)

    def train(self, shops: list[pd.DataFrame], job: dict[str, Any], to: Path) -> dict[str, Any]:
        """Runs the job, exports its release, and returns the release's description."""
        self.serve("coordinator", "c1", {"cluster": "cafe", "address": f"127.0.0.1:{free_port()}",
                                         "health": f"127.0.0.1:{free_port()}"}, "--bootstrap")
        self.run("coordinator", "ready", "--config", "c1.yaml", "--wait", "1m")
        trainer = [sys.executable, "-m", "choir.language", self.base]
        subprocess.run([*trainer, "--save", "start.safetensors"], cwd=self.home, check=True)
        pd.concat(shops).to_csv(self.home / "replies.csv", index=False)
        (self.home / "schema.yaml").write_text(
            self.run("data", "schema", "--draft", "replies.csv", "--label", "reply", "--kind", "reply=text"))
        for i, rows in enumerate(shops):
            self.run("token", "create", "--out", f"n{i}.token")
            self.ports.append(free_port())
            self.serve("node", f"n{i}", {"http": f"127.0.0.1:{self.ports[i]}", "trainer": {"command": trainer},
                                         "health": f"127.0.0.1:{free_port()}"}, "--join-file", f"n{i}.token")
            self.run("node", "ready", "--config", f"n{i}.yaml", "--wait", "1m")
            for part, some in (("train", training(rows)), ("validation", validation(rows))):
                some.to_csv(self.home / f"{part}.csv", index=False)
                self.run("data", "import", "--config", f"n{i}.yaml", "--schema", "schema.yaml",
                         "--part", part, f"{part}.csv")
        (self.home / "job.yaml").write_text(json.dumps({
            "name": "replies", "schema": "schema.yaml", "parties": len(shops),
            "privacy": {"updates": "masked" if len(shops) >= 3 else "plain"}, **job,
            "architecture": {"name": "external", "model": "start.safetensors"}}))
        self.run("job", "submit", "job.yaml")
        print(self.run("job", "watch", "replies"), file=sys.stderr)
        self.run("model", "export", "replies", "--to", str(to))
        release: dict[str, Any] = json.loads(self.run("model", "show", "replies", "-o", "json"))
        return release


def validation(rows: pd.DataFrame) -> pd.DataFrame:
    return rows.iloc[::5]


def training(rows: pd.DataFrame) -> pd.DataFrame:
    return rows.drop(validation(rows).index)


class Reference:
    """The base model with an exported adapter, without any of choir's code."""

    def __init__(self, base: str, adapter: Path | None) -> None:
        self.tokeniser = transformers.AutoTokenizer.from_pretrained(base)
        model = transformers.AutoModelForCausalLM.from_pretrained(base, dtype=torch.float32)
        self.model = (peft.PeftModel.from_pretrained(model, adapter) if adapter else model).eval()

    def prompt(self, question: str) -> list[int]:
        return list(self.tokeniser.apply_chat_template(
            [{"role": "user", "content": question}], add_generation_prompt=True, return_dict=False))

    def loss(self, rows: pd.DataFrame) -> float:
        """Returns the loss per token of the replies, including the end-of-turn token."""
        total, count = 0.0, 0
        for question, text in zip(rows.question, rows.reply, strict=False):
            reply = [*self.tokeniser.encode(text, add_special_tokens=False), self.tokeniser.eos_token_id]
            ids = torch.tensor([self.prompt(question) + reply[:-1]])
            with torch.no_grad():
                logits = self.model(ids, logits_to_keep=len(reply)).logits[0]
            total += float(torch.nn.functional.cross_entropy(logits, torch.tensor(reply), reduction="sum"))
            count += len(reply)
        return total / count

    def reply(self, question: str) -> str:
        ids = torch.tensor([self.prompt(question)])
        out = self.model.generate(ids, attention_mask=torch.ones_like(ids), do_sample=False,
                                  max_new_tokens=REPLY_TOKENS)
        return str(self.tokeniser.decode(out[0, ids.shape[1]:], skip_special_tokens=True))


def rouge_l(reply: str, truth: str) -> float:
    """Returns the F1 score of the longest common subsequence of words (Lin 2004)."""
    a, b = (re.findall(r"[a-z0-9]+", text.lower()) for text in (reply, truth))
    row = [0] * (len(b) + 1)
    for word in a:
        above = row[:]
        for k, other in enumerate(b):
            row[k + 1] = above[k] + 1 if word == other else max(above[k + 1], row[k])
    return 2 * row[-1] / max(len(a) + len(b), 1)


def nearest_replies(stored: pd.DataFrame, questions: list[str]) -> list[str]:
    """Returns the reply to the most similar stored question, by TF-IDF."""
    words = TfidfVectorizer().fit(stored.question)
    similarity = words.transform(questions) @ words.transform(stored.question).T
    return list(stored.reply.iloc[similarity.toarray().argmax(axis=1)])


def constant_reply(stored: pd.DataFrame) -> str:
    """Returns the stored reply with the highest mean ROUGE-L against all stored replies."""
    return str(max(sorted(set(stored.reply)), key=lambda one: sum(rouge_l(one, r) for r in stored.reply)))


def compare_replies(generated: list[str], stored: pd.DataFrame, test: pd.DataFrame) -> None:
    methods = {"generated by the node": generated,
               "the node's nearest stored reply": nearest_replies(stored, list(test.question)),
               "the node's best constant reply": [constant_reply(stored)] * len(test)}
    scores = {
        name: np.array(list(map(rouge_l, replies, test.reply, strict=False))) for name, replies in methods.items()
    }
    for name, score in scores.items():
        lead = score - scores["generated by the node"]
        margin = 1.96 * lead.std(ddof=1) / len(lead) ** .5
        print(f"ROUGE-L, {name}: {score.mean():.3f} ({lead.mean():+.3f} ± {margin:.3f})")


def main() -> None:
    flags = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    flags.add_argument("choir")
    flags.add_argument("folder", type=Path)
    flags.add_argument("--base", default="HuggingFaceTB/SmolLM2-135M-Instruct")
    flags.add_argument("--replies", type=int, default=200, help="number of test questions to reply to")
    flags.add_argument("--checked", type=int, default=40, help="number of replies to compare with peft's")
    flags.add_argument("--out", type=Path, default=Path("replies"), help="folder for adapters and replies")
    args = flags.parse_args()
    out = args.out.resolve()
    out.mkdir(exist_ok=True)
    test = pd.read_csv(args.folder / "test.csv")
    shops = [pd.read_csv(path) for path in sorted(args.folder.glob("shop*.csv"))]
    asked = test.head(args.replies)

    with Federation(args.choir, args.base) as site:
        began = time.monotonic()
        release = site.train(shops, {"rounds": ROUNDS}, out / "federated")
        print(f"set-up and job: {time.monotonic() - began:.0f} s")
        print(f"initial model file: {(site.home / 'start.safetensors').stat().st_size / 1e6:.2f} MB")
        site.run("predict", "replies", "--config", "n0.yaml", "--wait", "10m", "question=Hello")
        client = openai.OpenAI(base_url=f"http://127.0.0.1:{site.ports[0]}/v1", api_key="none")
        began = time.monotonic()
        generated = [client.chat.completions.create(
            model="replies", messages=[{"role": "user", "content": question}], max_tokens=REPLY_TOKENS,
        ).choices[0].message.content or "" for question in asked.question]
        print(f"time per reply: {(time.monotonic() - began) / len(asked):.1f} s")
    asked.assign(generated=generated).to_csv(out / "replies.csv", index=False)
    compare_replies(generated, training(shops[0]), asked)

    federated, untuned = Reference(args.base, out / "federated"), Reference(args.base, None)
    same = sum(federated.reply(q) == text for q, text in zip(asked.question[:args.checked], generated, strict=False))
    print(f"greedy replies that equal peft's: {same} of {min(args.checked, len(asked))}")
    held = pd.concat(map(validation, shops))
    for name, model, key in (("federated", federated, "value"), ("untuned", untuned, "baseline")):
        print(f"validation loss, {name}: choir {release['headline'][key]:.4f}, peft {model.loss(held):.4f}")
        print(f"test loss, {name}: {model.loss(test):.3f}")
    for i, rows in enumerate(shops):
        with Federation(args.choir, args.base) as site:
            site.train([rows], {"rounds": 1, "local": {"steps": ROUNDS * STEPS}, "minimum_cohort": 1},
                       out / f"alone-{i}")
        print(f"test loss, node {i} alone: {Reference(args.base, out / f'alone-{i}').loss(test):.3f}")


if __name__ == "__main__":
    main()
