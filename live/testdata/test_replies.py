"""Compares a node's replies and its release's loss with peft on the exported folder."""

import csv
import json
import sys

import openai
import peft
import torch
import transformers

base, url = sys.argv[1:]
tokeniser = transformers.AutoTokenizer.from_pretrained(base)
model = peft.PeftModel.from_pretrained(
    transformers.AutoModelForCausalLM.from_pretrained(base, dtype=torch.float32), "adapter").eval()
rows = []
for n in 1, 2, 3:
    with open(f"validation{n}.csv", newline="") as file:
        rows += csv.DictReader(file)


def prompt(messages):
    return tokeniser.apply_chat_template(messages, add_generation_prompt=True, return_dict=False)


def ask(question):
    return [{"role": "user", "content": question}]


@torch.no_grad()
def loss():
    total = count = 0
    for row in rows:
        start = prompt(ask(row["question"]))
        reply = [*tokeniser.encode(row["reply"], add_special_tokens=False), tokeniser.eos_token_id]
        labels = torch.tensor([[-100] * len(start) + reply])
        total += len(reply) * float(model(torch.tensor([start + reply]), labels=labels).loss)
        count += len(reply)
    return total / count


with open("release.json") as file:
    reported = json.load(file)["headline"]
tuned = loss()
with model.disable_adapter():
    untuned = loss()
print(reported, tuned, untuned)
assert abs(reported["value"] - tuned) < .02 and abs(reported["baseline"] - untuned) < .02
assert reported["verdict"] == "better"

client = openai.OpenAI(base_url=url, api_key="none", max_retries=0)
assert [m.id for m in client.models.list()] == ["replies"]
talk = [{"role": "system", "content": "Be brief."}, *ask("Hi"), {"role": "assistant", "content": "Hello"}]
for messages in [*(ask(row["question"]) for row in rows[:3]), talk + ask("Tea?")]:
    ids = torch.tensor([prompt(messages)])
    out = model.generate(ids, attention_mask=torch.ones_like(ids), do_sample=False, max_new_tokens=24)
    want = tokeniser.decode(out[0, ids.shape[1]:], skip_special_tokens=True)
    whole = client.chat.completions.create(model="replies", messages=messages, max_tokens=24)
    assert whole.choices[0].message.content == want, (whole, want)
    assert whole.usage.prompt_tokens == ids.shape[1]
    with client.chat.completions.stream(model="replies", messages=messages, max_tokens=24,
                                        stream_options={"include_usage": True}) as stream:
        chunks = [event.chunk for event in stream if event.type == "chunk"]
    assert "".join(c.choices[0].delta.content or "" for c in chunks[:-1]) == want
    assert chunks[-1].usage == whole.usage
    if stop := want[1:4]:
        cut = client.chat.completions.create(model="replies", messages=messages, max_tokens=4096, stop=stop)
        assert cut.choices[0].message.content == want.partition(stop)[0], (cut, want)
        assert cut.usage.prompt_tokens == ids.shape[1]


def sample(seed, **options):
    return client.chat.completions.create(
        model="replies", messages=ask("Tea?"), temperature=2, seed=seed, **{"max_tokens": 12, **options})


with sample(1, stream=True, max_tokens=100) as abandoned:
    next(abandoned)
first, again, other = (sample(seed).choices[0].message.content for seed in (1, 1, 2))
assert first == again != other, (first, again, other)

for error, options in (openai.NotFoundError, {"model": "other"}), (openai.BadRequestError, {"n": 2}):
    try:
        client.chat.completions.create(**{"model": "replies", "messages": ask("Tea?"), **options})
    except error as refusal:
        assert refusal.body["message"]
    else:
        raise AssertionError(options)
