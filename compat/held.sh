#!/usr/bin/env bash
# Covers what releases since 310156eba store when a model is not released: one that is held for its
# trainer's new code, one that is held for being worse, and a run that lost. The node serves the
# first release with a saved copy of the old code. The fixture keeps that release's choir.py.
#
#   held.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   held.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
#
# COMPAT_CHECKOUT names the source of BINARY, if that is not this checkout.
. "$(dirname "$0")/fixture.sh"
export PYTHONDONTWRITEBYTECODE=1
PATH=${python%/*}:$PATH

# install_trainer WEIGHT BIAS writes a trainer that always learns that weight. The bias is part of
# the code, so a prediction reveals which code made it.
install_trainer() {
  cat >train.py <<P
import choir

@choir.predictor
def logits(model, x):
    return [model["weight"][0] + $2 for _ in x]

@choir.trainer
def train(model, rows, task):
    for _ in rows:
        pass
    model["weight"][0] = $1

choir.serve({"weight": [0.0]})
P
  python3 train.py --save start.safetensors
}

# predicts VERSION LOGIT checks a release of the model "own": its weight plus its code's bias.
predicts() {
  pick "abs(j[0]['data'][0] - 1 / (1 + 2.71828 ** -$2)) < 1e-3" \
    outputs "$1" at 1 predict own total=700
}

compare() {
  local job
  stored releases pick "[(r['model'], r['version'], bool(r.get('held')), r.get('trainer_code'),
    r['variants']) for r in j['releases']]" operator model list
  stored prediction outputs 1 at 1 predict returned --shared total=700
  for job in own returned; do
    stored $job.rounds rounds $job
    stored $job.runs runs $job
  done
}

make_fixture() {
  # The next run is due in 366 days, after the fixture's certificates have expired.
  local recurring=('schema: orders.yaml' 'every: 8784h' 'minimum_cohort: 1')
  cp "$checkout/examples/trainer/choir.py" .
  write_orders_schema
  orders 0 400 >orders.csv
  install_trainer 2 0
  bootstrap
  configure 1 'trainer: {command: [python3, train.py]}'
  enrol 1
  at 1 data import --schema orders.yaml orders.csv

  submit own "${recurring[@]}" 'rounds: 1' 'release: last' 'compression: {codec: none}' \
    'architecture: {name: external, model: start.safetensors}'
  soon predicts 1 2
  operator job continue own
  soon outcomes own released not_better
  install_trainer 4 -3
  operator job update own own.job.yaml
  operator job continue own
  soon outcomes own released not_better held

  submit returned "${recurring[@]}" 'architecture: {name: logistic}' 'student: {name: none}' \
    'stop_early: {patience: 2, min_gain: 0.2}' 'rounds: 20' 'max_attempts: 9'
  soon outcomes returned released
  pick "j[0]['trained_rounds'] < 20" runs returned
  sed 's/true/yes/; s/false/true/; s/yes/false/' orders.csv >inverted.csv
  operator train --data inverted.csv --schema orders.yaml --model logistic \
    --out inverted.safetensors
  refused 'clearly worse' operator model push inverted.safetensors --name returned \
    --validation orders.csv

  compare
  "$choir" audit export run.bundle
}

open_fixture() {
  install_trainer 0 10
  resume 1
  compare
  check "the first code serves release 1" soon predicts 1 2

  check "the held model is released" operator model release own --version 2
  check "the second code serves it" soon predicts 3 1
  install_trainer 4 -3
  check "another run" operator job continue own
  check "it loses" soon outcomes own released not_better held not_better

  check "the worse model is released" operator model release returned --version 2
  check "it is served" soon pick "j[0]['data'][0] < .5" \
    outputs 3 at 1 predict returned --shared total=700

  sed -i /^max_attempts:/d returned.job.yaml
  check "a removed key" pick "[c['key'] for c in j['changes']] == ['max_attempts']" \
    operator job update returned returned.job.yaml
  check "audit log" log_grows
}

run
