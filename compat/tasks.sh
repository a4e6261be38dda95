#!/usr/bin/env bash
# What releases from eccf927 on store beyond open.sh: every kind of label, a private job with its ledgers, an officer's
# approval, feedback, a rollback, and a cluster backup.
#   tasks.sh make BINARY FIXTURE.tar.gz   writes the fixture, from examples/shop and compat/recommend
#   tasks.sh open BINARY FIXTURE.tar.gz   prints what fell short; exit 0 if everything opened
# COMPAT_CHECKOUT names the source of BINARY, if that is not this checkout.
set -u
[[ $# = 3 && $1 =~ ^(make|open)$ ]] || { echo "usage: tasks.sh make|open BINARY FIXTURE.tar.gz" >&2; exit 2; }
. "$(dirname "$0")/isolate.sh"
. "$(dirname "$0")/lapsed.sh"
choir=$(readlink -f "$2") fixture=$(readlink -m "$3") here=$(dirname "$(readlink -f "$0")")
examples=$(readlink -f "${COMPAT_CHECKOUT:-$here/..}")/examples/shop work=$(mktemp -d)
cd "$work" || exit 2
export CHOIR_CONTEXT=$work/context CHOIR_PASSPHRASE_FILE=$work/passphrase
jobs=(delivery questions recommend risk private) pids=() bad=() ok=0
stop() { [ ${#pids[@]} = 0 ] || kill "${pids[@]}" 2>/dev/null; wait; pids=(); }
trap 'stop; cd /; rm -rf "$work"' EXIT
start() { "$choir" "$@" >>daemons.log 2>&1 & pids+=($!); }
ready() { "$choir" "$1" ready --config "$2" --wait 3m; }
check() { local name=$1; shift; if "$@" >out 2>&1; then ok=$((ok + 1)); else bad+=("$name: $(tail -2 out | tr '\n' ' ' | cut -c1-200)"); fi; }

ask() {
  local values=(amount=50000 employees=3 year=2006 sector=retail new_business=true)
  case $1 in
  delivery) values=(pickup=Astoria 'dropoff=JFK Airport' 'start=2024-03-29 17:30' miles=12) ;;
  questions) values=('text=Where is my new card?') ;;
  recommend) values=(customer=c1) ;;
  esac
  "$choir" predict "$1" --config "$1/node.yaml" -o json "${values[@]}"
}
spent() { "$choir" node status --config private/node.yaml -o json | python3 -c 'import json, sys; print(json.dumps(json.load(sys.stdin)["spent"]))'; }

# same BEFORE COMMAND...: all that the JSON held before is there now; numbers may differ in their last digits.
same() { "${@:2}" >now.json && python3 "$here/same.py" --rounded "$1" now.json id prediction_id seconds last_seen present; }

make_fixture() {
  set -e
  (umask 077; echo 'a passphrase for tests' >passphrase)
  printf 'name: c1\ncluster: tasks\naddress: 127.0.0.1:7621\ndir: c1\nhealth: 127.0.0.1:9621\n' >c1.yaml
  start coordinator --bootstrap --config c1.yaml --root-key root.key; ready coordinator c1.yaml
  "$choir" credential request officer --name officer --context officer --out officer.request
  "$choir" credential create officer --request officer.request --root-key root.key --out officer.certificate
  "$choir" credential install officer.certificate --context officer --from context
  local i=0 j from
  for j in "${jobs[@]}"; do
    from=$examples/${j/private/risk}
    [ "$j" != recommend ] || from=$here/recommend # a sequence model, which every release can train
    i=$((i + 1)); cp -r "$from" "$j"; rm -f "$j/README.md"
    printf 'name: %s\ndir: node\nhttp: 127.0.0.1:869%s\nhealth: 127.0.0.1:969%s\n' "$j" $i $i >"$j/node.yaml"
    sed -i -E "s/^name: .*/name: $j/; /^minimum_cohort/d; s/^rounds: [0-9]{2}.*/rounds: 3/" "$j/job.yaml"
    sed -i 's/buckets: 8192/buckets: 512/' "$j/schema.yaml"
    printf 'where: job in [%s]\nkeep_models: 1\nminimum_cohort: 1\n' "$j" >>"$j/job.yaml"
    [ "$j" != private ] || sed -i 's/^local:.*/purpose: tests\nprivacy: {protect: example, epsilon: 3, sample_rate: 0.1}/' "$j/job.yaml"
    # Only releases that mask by default need the key, and the oldest do not know it.
    if [ "$j" != private ] && "$choir" invite --help 2>&1 | grep -q -e --plain; then
      echo 'privacy: {updates: plain}' >>"$j/job.yaml"
    fi
    "$choir" token create --label "job=$j" --out "$j/token"
    start node --join-file "$j/token" --config "$j/node.yaml"; ready node "$j/node.yaml"
    "$choir" data import --config "$j/node.yaml" --schema "$j/schema.yaml" "$j/sample.csv"
    "$choir" job submit "$j/job.yaml"
    [ "$j" != private ] || "$choir" job approve private --context officer
    "$choir" job watch "$j"
  done
  "$choir" job continue risk --rounds 1; "$choir" job watch risk; "$choir" model rollback risk --to 1
  sleep 35 # nodes fetch their releases, and past rounds leave the disk
  "$choir" feedback "$(ask risk | sed -n 's/.*"\(prediction_id\|id\)": *"\([^"]*\)".*/\2/p' | head -1)" yes --model risk --config risk/node.yaml
  for j in "${jobs[@]}"; do
    ask "$j" >"$j/answer.json"
    "$choir" data list --config "$j/node.yaml" -o json >"$j/data.json"
    "$choir" job show "$j" -o json >"$j/job.json"
    (cd "$j" && "$choir" model pull "$j" --version 1 --variant float32)
  done
  spent >spent.json
  "$choir" audit export run.bundle; "$choir" cluster backup --passphrase-file passphrase cluster.backup
  stop; rm daemons.log; tar czf "$fixture" .
}

pulled() { mkdir -p "$2" && (cd "$2" && "$choir" model pull "$1" --version 1 --variant float32) && cmp {"$1","$2"}/"$1"-v1-float32.safetensors; }
trains() { "$choir" job continue "$1" --rounds 1 && timeout 300 "$choir" job watch "$1"; }
verified() { "$choir" audit verify "$1" --root "$(sed -n 's/^root: *\([0-9a-f]*\).*/\1/p' context/context.yaml)"; }

open_fixture() {
  tar xzf "$fixture" || exit 2
  check "old bundle" verified run.bundle
  start coordinator --config c1.yaml; check coordinator ready coordinator c1.yaml
  local j port=9690
  for j in "${jobs[@]}"; do
    check "$j: rows" same "$j/data.json" "$choir" data list --config "$j/node.yaml" -o json
    start node --config "$j/node.yaml"
    if lapsed "$j" daemons.log $((++port)); then
      kill "${pids[-1]}"; wait "${pids[-1]}"; "$choir" token create --label "job=$j" --out "$j/again" >/dev/null
      start node --join-file "$j/again" --config "$j/node.yaml"
    fi
    check "$j: node" ready node "$j/node.yaml"
    check "$j: the same answer" same "$j/answer.json" ask "$j"
    check "$j: its rounds" same "$j/job.json" "$choir" job show "$j" -o json
    check "$j: the same bytes" pulled "$j" pulled
  done
  check "the node's ledger" same spent.json spent
  for j in delivery questions risk; do check "$j trains on" trains $j; done
  check "the officer's report" "$choir" audit report --context officer
  check "new bundle" "$choir" audit export new.bundle; check "new bundle verifies" verified new.bundle
  stop; rm -rf c1
  check "cluster backup verifies" "$choir" cluster verify-backup cluster.backup --passphrase-file passphrase
  check "cluster backup" "$choir" cluster restore cluster.backup --backup-passphrase-file passphrase --config c1.yaml --root-key root.key
  start coordinator --config c1.yaml; check "restored coordinator" ready coordinator c1.yaml
  check "restored release" pulled questions restored
  if [ ${#bad[@]} -gt 0 ]; then printf '%s\n' "${bad[@]}"; echo "${#bad[@]} of $((ok + ${#bad[@]})) fell short: ${bad[0]}"; exit 1; fi
  echo "$ok of $ok: everything opens"
}
"$1_fixture"
