#!/usr/bin/env bash
# Covers a masked network as releases since 310156eba store it. Node n4 is absent after the first
# run, so the job has no complete fixed set, and decides by the nodes' differences. Node n1
# reports a rejected import as an alert code.
#
#   absent.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   absent.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
. "$(dirname "$0")/fixture.sh"

compare() {
  stored rounds rounds returned
  stored runs runs returned
  stored releases pick "[(r['version'], r['variants']) for r in j['releases']]" operator model list
  stored prediction outputs 2 at 1 predict returned total=700
}

# reports_import succeeds if the operator sees that n1, and no other node, rejected an import.
reports_import() {
  pick "[c['nodes'] for c in j['concerns'] if c['kind'] == 'import'] == [['n1']]" operator status
}

make_fixture() {
  local n
  write_orders_schema
  bootstrap
  for n in 1 2 3 4; do
    configure $n
    enrol $n
    orders $((n * 1000)) 600 >orders.csv
    at $n data import --schema orders.yaml orders.csv
  done
  # With this learning rate, each of the first runs improves the model.
  submit returned 'schema: orders.yaml' 'privacy: {updates: masked}' 'parties: 4' 'wait: 1s' \
    'architecture: {name: logistic}' 'student: {name: none}' 'personalise: false' 'every: 1m' \
    'stop_early: {patience: 2}' 'rounds: 2' 'release: best' 'local: {learning_rate: 0.01}'
  soon outputs 1 at 4 predict returned total=700
  stop_last
  sleep 50 # a masked job cannot run ahead of its schedule
  soon outcomes returned released released
  operator job pause returned
  printf '%s\n' order,customer,total,returned o1,c1,much,true >bad.csv
  refused 'not a number' at 1 data import --table orders bad.csv
  soon reports_import
  compare
  pick "j[-1]['round']" cat was/rounds >was/round
  "$choir" audit export run.bundle
}

open_fixture() {
  resume 1 2 3
  compare
  check "the job resumes" operator job resume returned
  check "another release" soon outcomes returned released released released
  check "the job pauses" operator job pause returned
  check "masked rounds without n4" pick "{(r['accepted'], 'masking' in r) for r in j
    if r['round'] > $(<was/round) and r['state'] == 'closed'} == {(3, True)}" rounds returned
  check "the alert code" soon reports_import
  check "node n4" resume_node 4
  check "it catches up" soon outputs 3 at 4 predict returned total=700
  check "audit log" log_grows
}

run
