#!/usr/bin/env bash
# Covers what releases since 60732f94 store beyond open.sh and tasks.sh: several tables with keys
# and owners, an erased customer, trees, masked and coded jobs, a private job with a window, an
# imported model, a recall and an ordered erasure.
#
#   shop.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   shop.sh open BINARY FIXTURE.tar.gz   prints what fell short; exit code 0 if everything opens
set -u
[[ $# = 3 && $1 =~ ^(make|open)$ ]] ||
  { echo "usage: shop.sh make|open BINARY FIXTURE.tar.gz" >&2; exit 2; }
. "$(dirname "$0")/isolate.sh"
. "$(dirname "$0")/lapsed.sh"
choir=$(readlink -f "$2") fixture=$(readlink -m "$3") here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d) daemons=() passed=0 failures=()
jobs=(default trees masked coded window)
models=("${jobs[@]}" imported)

stop() {
  [ ${#daemons[@]} = 0 ] || kill "${daemons[@]}" 2>/dev/null
  wait
  daemons=()
}
trap 'stop; cd /; rm -rf "$work"' EXIT
cd "$work" || exit 2
export HOME=$work CHOIR_CONTEXT=$work/context CHOIR_PASSPHRASE_FILE=$work/passphrase

start() {
  "$choir" "$@" >>daemons.log 2>&1 &
  daemons+=($!)
}

# ready ROLE CONFIG
ready() { "$choir" "$1" ready --config "$2" --wait 3m; }

# check NAME COMMAND...: runs a command, and keeps the end of what it says if it fails.
check() {
  if "${@:2}" >out 2>&1; then
    passed=$((passed + 1))
  else
    failures+=("$1: $(tail -n 2 out | tr '\n' ' ' | cut -c1-200)")
  fi
}

# same BEFORE COMMAND...: the command prints all that the JSON file held.
same() {
  "${@:2}" >now.json &&
    python3 "$here/same.py" --rounded "$1" now.json id prediction_id seconds last_seen present
}

# Personal models are retrained after a day, so this script compares the federated model.
shared=$("$choir" predict --help | grep -om1 -e --shared)
ask() { "$choir" predict "$1" --config n1.yaml -o json ${shared:+--shared} total=700 paid=card; }

# served MODEL asks until the node answers, for at most three minutes.
served() {
  for _ in $(seq 360); do
    ask "$1" 2>/dev/null && return
    sleep .5
  done
  ask "$1"
}

spent() {
  "$choir" node status --config n1.yaml -o json |
    python3 -c 'import json, sys; print(json.dumps(json.load(sys.stdin)["spent"]))'
}

customer() { "$choir" data show --owner "$1" --config n1.yaml -o json; }

verified() {
  "$choir" audit verify "$1" --root "$(sed -n 's/^root: *\([0-9a-f]*\).*/\1/p' context/context.yaml)"
}

write_rows() {
  python3 - <<'P'
import random
for n in (0, 1, 2, 3):
    r = random.Random(n)
    with open(f"orders{n}.csv", "w") as orders, open(f"visits{n}.csv", "w") as visits:
        orders.write("order,customer,total,paid,returned\n")
        visits.write("customer,pages,bought\n")
        for i in range(600):
            total, pages = r.uniform(0, 900), r.randrange(30)
            paid, returned = r.choice(["card", "cash"]), str(r.random() < total / 900).lower()
            orders.write(f"{n}-{i},c{i % 50},{total:.2f},{paid},{returned}\n")
            visits.write(f"c{i % 50},{pages},{str(r.random() < pages / 30).lower()}\n")
P
  cat >orders.yaml <<'Y'
name: orders
unit: order
label: returned
columns:
  - {name: order, key: true}
  - {name: customer, owner: true}
  - {name: total, kind: numeric, max: 900, required: true}
  - {name: paid, kind: category, categories: [card, cash], required: true}
  - {name: returned, kind: boolean, required: true}
Y
  cat >visits.yaml <<'Y'
name: visits
unit: visit
label: bought
columns:
  - {name: customer, owner: true}
  - {name: pages, kind: numeric, max: 30, required: true}
  - {name: bought, kind: boolean, required: true}
Y
}

# train NAME KEYS: submits a job with these further lines, and waits for its end.
train() {
  printf 'name: %s\nschema: orders.yaml\nminimum_cohort: 3\nwait: 2s\nkeep_models: 1\n%b\n' \
    "$1" "$2" >"$1.yaml"
  grep -q '^privacy:' "$1.yaml" || echo 'privacy: {updates: plain}' >>"$1.yaml"
  "$choir" job submit "$1.yaml" $("$choir" job submit --help | grep -om1 -e --unmask)
  "$choir" job watch "$1"
}

make_fixture() {
  local i name
  set -e
  (umask 077 && echo 'a passphrase for tests' >passphrase)
  write_rows

  # A coordinator, an officer, and three nodes with two tables each.
  printf 'name: c1\ncluster: shop\naddress: 127.0.0.1:7631\ndir: c1\nhealth: 127.0.0.1:9631\n' \
    >c1.yaml
  start coordinator --bootstrap --config c1.yaml --root-key root.key
  ready coordinator c1.yaml
  "$choir" credential request officer --name officer --context officer --out officer.request
  "$choir" credential create officer --request officer.request --root-key root.key \
    --out officer.certificate
  "$choir" credential install officer.certificate --context officer --from context
  for i in 1 2 3; do
    printf 'name: n%s\ndir: n%s\nhttp: 127.0.0.1:870%s\nhealth: 127.0.0.1:970%s\npoll: 1s\n' \
      $i $i $i $i >n$i.yaml
    "$choir" token create --out n$i.token
    start node --join-file n$i.token --config n$i.yaml
    ready node n$i.yaml
    for name in orders visits; do
      "$choir" data import --config n$i.yaml --schema $name.yaml $name$i.csv
    done
  done
  "$choir" data erase --owner c7 --yes --config n1.yaml

  # Jobs, an imported model, a recall and an ordered erasure.
  local short='rounds: 3\nstudent_rows: 300'
  train default "$short"
  train trees 'rounds: 8\narchitecture: {name: trees}'
  train masked "$short"'\nprivacy: {updates: masked}'
  train coded "$short"'\ncompression: {codec: adaptive}'
  train window "$short"'\nwindow: 30d\npurpose: tests\nprivacy: {protect: example, epsilon: 3}'
  train recalled 'rounds: 2\nstudent_rows: 300'
  "$choir" model pull coded --variant float32
  "$choir" model export coded-v1-float32.safetensors --to coded.onnx
  "$choir" model push coded.onnx --name imported --schema orders.yaml --validation orders0.csv $("$choir" model push --help | grep -om1 -e --as-is)
  served recalled
  "$choir" model recall recalled --version 1 --reason tests --yes --context officer
  "$choir" privacy erase --owner c9 --nodes n2 --reason tests --context officer
  sleep 35 # nodes fetch releases and orders, and past rounds leave the disk

  # What users keep, and what commands say of it.
  for name in "${models[@]}"; do served "$name" >"$name.answer"; done
  for name in "${jobs[@]}"; do "$choir" job show "$name" -o json >"$name.job"; done
  "$choir" model pull trees --variant float32
  spent >spent.json
  "$choir" data backup --config n1.yaml --passphrase-file passphrase n1.backup
  "$choir" audit export run.bundle
  "$choir" cluster backup --passphrase-file passphrase cluster.backup
  stop
  "$choir" data list --config n1.yaml -o json >data.json
  customer c8 >customer.json
  rm daemons.log
  tar czf "$fixture" .
}

erased() { ! customer c7 | grep -q '"values"' && customer c8 | grep -q '"values"'; }

stays_erased() {
  head -n 400 orders1.csv >again.csv &&
    "$choir" data import --config n1.yaml --table orders again.csv && erased
}

gone() { ! ask recalled; }

trains() { "$choir" job continue "$1" --rounds 1 && timeout 300 "$choir" job watch "$1"; }

ordered() { "$choir" privacy erasures --context officer | grep -q tests; }

open_fixture() {
  local i name
  tar xzf "$fixture" || exit 2

  # Files open without a daemon.
  check "old bundle" verified run.bundle
  check "tables" same data.json "$choir" data list --config n1.yaml -o json
  check "a customer's rows" same customer.json customer c8
  check "an erased customer" erased
  check "a file of trees" "$choir" predict trees-v1-*.safetensors total=700 paid=card
  check "an ONNX export" "$choir" model describe coded.onnx

  # The federation starts.
  start coordinator --config c1.yaml
  check "coordinator" ready coordinator c1.yaml
  for i in 1 2 3; do
    start node --config n$i.yaml
    if lapsed n$i daemons.log 970$i; then
      kill "${daemons[-1]}"
      wait "${daemons[-1]}"
      "$choir" token create --out again$i.token >/dev/null
      start node --join-file again$i.token --config n$i.yaml
    fi
    check "node n$i" ready node n$i.yaml
  done

  # It knows what it knew.
  for name in "${models[@]}"; do
    check "$name: the same answer" same "$name.answer" served "$name"
  done
  for name in "${jobs[@]}"; do
    check "$name: its rounds" same "$name.job" "$choir" job show "$name" -o json
  done
  check "the node's ledger" same spent.json spent
  check "a recalled release stays away" gone
  check "the ordered erasure" ordered
  check "an old export brings nobody back" stays_erased

  # It goes on.
  for name in default trees masked coded; do check "$name trains on" trains $name; done
  check "new bundle" "$choir" audit export new.bundle
  check "new bundle verifies" verified new.bundle

  # Both backups are restored.
  for name in orders visits; do "$choir" data drop $name --yes --config n1.yaml >/dev/null 2>&1; done
  check "a node's backup" "$choir" data restore --config n1.yaml --passphrase-file passphrase \
    n1.backup
  check "its rows and its erasure" erased
  stop
  rm -rf c1
  check "cluster backup" "$choir" cluster restore cluster.backup \
    --backup-passphrase-file passphrase --config c1.yaml --root-key root.key
  start coordinator --config c1.yaml
  check "restored coordinator" ready coordinator c1.yaml

  if [ ${#failures[@]} -gt 0 ]; then
    printf '%s\n' "${failures[@]}"
    echo "${#failures[@]} of $((passed + ${#failures[@]})) fell short: ${failures[0]}"
    exit 1
  fi
  echo "$passed of $passed: everything opens"
}

"$1_fixture"
