#!/usr/bin/env bash
# Covers what releases since 9785b198b store for trainers: a job with personal tensors and a
# trainer's state, and a text label with an adapter. The fixture keeps that release's choir.py.
#
#   trainer.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   trainer.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
#
# COMPAT_CHECKOUT names the source of BINARY, if that is not this checkout.
. "$(dirname "$0")/fixture.sh"
export PYTHONDONTWRITEBYTECODE=1
PATH=${python%/*}:$PATH

write_inputs() {
  cp "$checkout/examples/trainer/choir.py" .
  cat >train1.py <<'P'
"""Each round adds to the shared weight, the personal bias and a count in the state."""
import choir

@choir.predictor
def logits(model, x):
    return [(model["weight"][0] * row[0] + model["bias"][0]) / 10 for row in x]

@choir.trainer
def train(model, rows, task):
    for _ in rows:
        pass
    task.state["rounds"] = task.state.get("rounds", 0) + 1
    task.metrics["rounds_in_state"] = task.state["rounds"]
    model["weight"][0] += 1
    model["bias"][0] += 2

choir.serve({"weight": [0.0], "bias": [0.0]})
P
  cat >train2.py <<'P'
"""The one weight is the logit that a tag is "tea". Each round adds 0.25."""
import math
import choir

@choir.trainer
def train(model, rows, task):
    for _, tags in rows:
        assert set(tags) <= {"tea tea cake", "tea"}
    model["lora_A"][0] += .25

@choir.scorer
def score(model, x, y):
    p = 1 / (1 + math.exp(-model["lora_A"][0]))
    losses = [sum(-math.log(p if t == "tea" else 1 - p) for t in tags.split()) for tags in y]
    return losses, [len(tags.split()) for tags in y]

@choir.generator
def generate(model, x, task):
    yield f"{model['lora_A'][0]:.2f} for {x[0]}"

choir.serve({"lora_A": [0.0]})
P
  python3 train1.py --save start1.safetensors
  # The initial file describes an adapter, as that of a peft model does.
  python3 - <<'P'
import json, struct
adapter = {"config": {"peft_type": "LORA", "r": 1, "lora_alpha": 2,
                      "base_model_name_or_path": "tiny"}, "files": {"config.json": "ab" * 32}}
head = json.dumps({"__metadata__": {"choir.adapter": json.dumps(adapter)},
                   "lora_A": {"dtype": "F32", "shape": [1], "data_offsets": [0, 4]}}).encode()
head += b" " * (-len(head) % 8)
with open("start2.safetensors", "wb") as f:
    f.write(struct.pack("<Q", len(head)) + head + bytes(4))
P
  cat >tags.yaml <<'Y'
name: tags
unit: order
label: tags
columns:
  - {name: customer, owner: true}
  - {name: order, kind: text, keep: true}
  - {name: tags, kind: text, keep: true}
Y
  echo customer,order,tags >tags.csv
  printf 'c%s,a large pot,tea tea cake\n' $(seq 150) >>tags.csv
  printf 'c%s,a cup,tea\n' $(seq 150) >>tags.csv
  write_orders_schema
  orders 0 300 >orders.csv
}

# generates TEXT
generates() { pick "'$1' in str(j['outputs'])" at 2 predict tags order=Ann; }

compare() {
  local job
  stored personal.prediction outputs 1 at 1 predict own total=700
  stored texts pick "j['tables']" at 2 data show --owner c3
  for job in own tags; do
    stored $job.rounds rounds $job
    stored $job.digests digests $job 1
  done
}

make_fixture() {
  local n small=('minimum_cohort: 1' 'rounds: 2' 'compression: {codec: none}')
  write_inputs
  bootstrap
  for n in 1 2; do
    configure $n "trainer: {command: [python3, train$n.py]}"
    enrol $n
  done
  at 1 data import --schema orders.yaml orders.csv
  at 2 data import --schema tags.yaml tags.csv
  train own 'schema: orders.yaml' "${small[@]}" \
    'architecture: {name: external, model: start1.safetensors, personal: [bias]}'
  train tags 'schema: tags.yaml' "${small[@]}" \
    'architecture: {name: external, model: start2.safetensors}'
  soon generates '0.50 for Ann'
  compare
  # Each round adds the same amount to the logit, so this is the prediction after a third.
  pick "1 / (1 + (1 / j[0]['data'][0] - 1) ** 1.5)" cat was/personal.prediction >was/expected
  "$choir" model export tags --to adapter
  grep lora_alpha adapter/adapter_config.json
  "$choir" audit export run.bundle
}

exports_adapter() { "$choir" model export tags --to exported && diff -r adapter exported; }

open_fixture() {
  resume 1 2
  compare
  check "the generated text" soon generates '0.50 for Ann'
  check "the adapter's files" exports_adapter
  check "own trains on" trains_on own 2
  check "the trainer's state" pick "j[-2]['metrics']['train.rounds_in_state'] == 3" rounds own
  check "from the stored weight and bias" \
    soon pick "abs(j[0]['data'][0] - $(<was/expected)) < 1e-4" outputs 2 at 1 predict own total=700
  check "tags trains on" trains_on tags 2
  check "from the stored weight" soon generates '0.75 for Ann'
  check "audit log" log_grows
}

run
