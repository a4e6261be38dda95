#!/usr/bin/env bash
# Makes what open.sh opens in later versions: make.sh BINARY FIXTURE.tar.gz
# Founds a small federation, trains, answers, saves what users would have stored, stops everything and packs it.
set -eu
[ $# = 2 ] || { echo "usage: make.sh BINARY FIXTURE.tar.gz" >&2; exit 2; }
. "$(dirname "$0")/isolate.sh"
choir=$(readlink -f "$1") fixture=$(readlink -m "$2")
work=$(mktemp -d) daemons=()

stop() {
  [ ${#daemons[@]} = 0 ] || kill "${daemons[@]}" 2>/dev/null || true
  wait || true
  daemons=()
}
trap 'stop; rm -rf "$work"' EXIT
cd "$work"
mkdir home
export HOME=$work/home CHOIR_PASSPHRASE_FILE=$work/passphrase
(umask 077 && echo 'a passphrase for tests' >passphrase)

# daemon NAME ARGUMENTS...: starts a coordinator or a node.
daemon() {
  "$choir" "${@:2}" --config "$1.yaml" >"$1.log" 2>&1 &
  daemons+=($!)
}

# soon COMMAND...: repeats a command until it succeeds, for at most half a minute.
soon() {
  for _ in $(seq 150); do
    "$@" >/dev/null 2>&1 && return
    sleep .2
  done
  echo "not within 30 s: $*" >&2
  return 1
}

ready() { soon curl -sf "localhost:$1/readyz"; }

asks() { "$choir" cluster joins | grep -q "$1"; }

# Three coordinators and two nodes with data.
for i in 1 2 3; do
  printf 'name: c%s\ncluster: compat\naddress: 127.0.0.1:761%s\ndir: c%s\nhealth: 127.0.0.1:961%s\n' $i $i $i $i >c$i.yaml
done
daemon c1 coordinator --bootstrap --root-key root.key
ready 9611
for i in 2 3; do
  "$choir" token create --role coordinator --out c$i.token >/dev/null
  daemon c$i coordinator --join c$i.token
  soon asks c$i
  "$choir" cluster approve c$i --root-key root.key
  ready 961$i
done
for i in 1 2; do
  printf 'name: n%s\ndir: n%s\nhttp: 127.0.0.1:868%s\nhealth: 127.0.0.1:968%s\n' $i $i $i $i >n$i.yaml
  "$choir" token create --label region=$i --out n$i.token >/dev/null
  daemon n$i node --join-file n$i.token
  ready 968$i
  "$choir" data generate shop --seed $i --to shop$i >/dev/null
  head -n 2001 shop$i/sessions.csv >s$i.csv
  cp shop$i/shop.yaml .
  "$choir" data import --config n$i.yaml --schema shop.yaml s$i.csv >/dev/null
done
rm -rf shop1 shop2

# A job, its release, and an answer from it.
cat >job.yaml <<'Y'
name: purchase
schema: shop.yaml
rounds: 4
minimum_cohort: 2
architecture: {name: mlp, hidden: [8]}
student_rows: 2000
Y
"$choir" job submit job.yaml
"$choir" job watch purchase >/dev/null
soon curl -sf localhost:8681/v2/models/purchase/ready
curl -s localhost:8681/v2/models/purchase >meta.json

# What users keep, and what commands say of it.
for variant in float32 int8; do "$choir" model pull purchase --variant $variant; done
"$choir" data backup --config n1.yaml --passphrase-file passphrase n1.backup
"$choir" audit export run.bundle
"$choir" cluster status -o json >status.json
"$choir" job show purchase -o json >job.json
"$choir" model list -o json >models.json
"$choir" data list --config n1.yaml -o json >data1.json
"$choir" simulate run quick --out run-quick -o json >quick.json 2>/dev/null

stop
tar czf "$fixture" -C "$work" .
ls -l "$fixture"
