#!/usr/bin/env bash
# Covers a federation that was killed during a round: node n1 has sent its update, and n2 has not.
#
#   midround.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   midround.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
. "$(dirname "$0")/fixture.sh"

compare() {
  stored rounds rounds purchase 3
  stored digests digests purchase 1
}

make_fixture() {
  local n
  bootstrap
  for n in 1 2; do
    configure $n
    enrol $n
    generate $n
  done
  train purchase 'schema: shop.yaml' 'minimum_cohort: 2' 'rounds: 2' 'student_rows: 300' \
    'architecture: {name: mlp, hidden: [4]}'
  compare
  pick "j['variants'][0]['metrics']['loss']" operator model show purchase >was/loss
  kill -STOP "${daemons[-1]}"
  operator job continue purchase --rounds 2
  soon pick "[j[-1][key] for key in ('round', 'state', 'accepted')] == [4, 'open', 1]" \
    rounds purchase
  "$choir" audit export run.bundle
  stop KILL
}

open_fixture() {
  resume 1 2
  compare
  check "the job ends" operator job watch purchase
  check "each round closes once, with both updates" pick "[(r['round'], r['accepted']) for r in j
    if r['state'] == 'closed'] == [(n, 2) for n in range(7)]" rounds purchase
  # A round's metrics are those of the model that it starts from.
  check "from the stored weights" pick "[r for r in j if (r['round'], r['state']) == (4, 'closed')
    and abs(r['metrics']['loss'] - $(<was/loss)) < .002]" rounds purchase
  check "a release" digests purchase 2
  check "audit log" log_grows
}

run
