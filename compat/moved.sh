#!/usr/bin/env bash
# Covers a party that has moved from node n1 to n2, as releases since 9785b198b store it. The move
# is not finished, so the old directory still has its rows.
#
#   moved.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   moved.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
. "$(dirname "$0")/fixture.sh"

compare() {
  stored tables at 2 data list
  stored customer pick "j['tables']" at 2 data show --owner c8
  stored ledger pick "j['spent']['epsilon'] > 2 and j['spent']" at 2 node status
  stored prediction outputs 1 at 2 predict private total=700
  stored rounds rounds private
}

make_fixture() {
  write_orders_schema
  orders 0 400 >orders.csv
  bootstrap
  configure 1
  enrol 1
  at 1 data import --schema orders.yaml orders.csv
  at 1 data erase --owner c7 --yes
  train private 'schema: orders.yaml' 'minimum_cohort: 1' 'rounds: 2' 'purpose: tests' \
    'architecture: {name: linear}' 'student: {name: none}' 'privacy: {protect: example, epsilon: 3}'
  at 1 node move --to n2 --passphrase-file passphrase --yes
  start n2 join n1.move --dir n2 --passphrase-file passphrase -o json
  soon pick "j['code']" grep '^{' n2.log | tr -d '"' >was/code
  soon outputs 1 "$choir" predict private --config n2/node.yaml -o json total=700
  stop_last
  rm n2/*.service n2/node.log
  configure 2
  sed -i 's|^dir: .*|dir: n2/node|' n2.yaml
  resume_node 2
  compare
  "$choir" audit export run.bundle
}

open_fixture() {
  resume 2
  compare
  orders 0 410 >next.csv
  check "keys and tombstones" pick "(j['unchanged'], j['added'], j['blocked']) == (396, 9, 5)" \
    at 2 data import --table orders next.csv
  check "the old node stays stopped" refused 'has moved' timeout 60 "$choir" node --config n1.yaml
  check "a wrong code" refused code at 1 node move --finish 0123456789 --yes
  check "the move finishes" pick "j['recorded'] and j['successor'] == 'n2'" \
    at 1 node move --finish "$(<was/code)" --yes
  check "the successor has the spent budget" pick "[(n['name'], n['state'] == 'revoked',
    round(n['epsilon'])) for n in j['nodes']] == [('n1', True, 3), ('n2', False, 3)]" \
    operator cluster nodes
  check "audit log" log_grows
}

run
