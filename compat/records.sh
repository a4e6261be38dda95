#!/usr/bin/env bash
# Covers the tables that releases since 9785b198b merge without a key: order lines, dated lines and
# events, all with replaceGroups. The next exports must neither lose nor repeat a stored row.
#
#   records.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   records.sh open BINARY FIXTURE.tar.gz   prints what fell short; exit code 0 if everything opens
set -u
[[ $# = 3 && $1 =~ ^(make|open)$ ]] ||
  { echo "usage: records.sh make|open BINARY FIXTURE.tar.gz" >&2; exit 2; }
. "$(dirname "$0")/isolate.sh"
choir=$(readlink -f "$2") fixture=$(readlink -m "$3") here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d) daemons=() passed=0 failures=()
tables=(orders days events)

stop() {
  [ ${#daemons[@]} = 0 ] || kill "${daemons[@]}" 2>/dev/null
  wait
  daemons=()
}
trap 'stop; cd /; rm -rf "$work"' EXIT
cd "$work" || exit 2
export HOME=$work CHOIR_CONTEXT=$work/context CHOIR_PASSPHRASE_FILE=$work/passphrase

data() { "$choir" data "$@" --config n1.yaml; }

# load TABLE FIRST LAST [FLAG...] imports the export of some days. Each day has 20 lines.
load() {
  awk -v first="$2" -v last="$3" 'BEGIN {
    print "at,number,customer,item,quantity"
    for (day = first; day <= last; day++) for (i = 0; i < 20; i++)
      printf "2026-03-%02d %02d:00:00,%d,c%d,i%d,%d\n", day, 8 + i / 2, day * 100 + i / 2,
        (day + int(i / 2)) % 9, i % 4, 1 + (day + i) % 3
  }' >export.csv && data import export.csv --table "$1" "${@:4}"
}

# schema NAME SETTINGS COLUMNS
schema() {
  echo "{name: $1, unit: line, replaceGroups: true, grow: true, $2, columns: [
    {name: at, kind: time, required: true}, {name: customer, owner: true}, $3]}" >"$1.yaml"
}

make_fixture() {
  set -e
  (umask 077 && echo 'a few plain words' >passphrase)
  printf 'name: c1\ncluster: shop\naddress: 127.0.0.1:7631\ndir: c1\nhealth: 127.0.0.1:9631\n' >c1.yaml
  printf 'name: n1\ndir: n1\nhttp: 127.0.0.1:8701\nhealth: 127.0.0.1:9701\n' >n1.yaml
  "$choir" coordinator --bootstrap --config c1.yaml --root-key root.key >daemons.log 2>&1 &
  daemons+=($!)
  "$choir" coordinator ready --config c1.yaml --wait 3m
  "$choir" token create --out n1.token
  "$choir" node --join-file n1.token --config n1.yaml >>daemons.log 2>&1 &
  daemons+=($!)
  "$choir" node ready --config n1.yaml --wait 3m
  stop

  local table items='categories: [i0, i1, i2, i3]' quantity='{name: quantity, kind: numeric, max: 9}'
  schema orders 'label: quantity' "{name: number, group: true}, {name: item, kind: category, $items}, $quantity"
  schema days 'label: quantity, ignore: [number]' "{name: item, kind: category, $items}, $quantity"
  schema events 'label: item, baskets: true, ignore: [quantity]' \
    "{name: number, session: true}, {name: item, kind: id, $items},
    {name: past, kind: sequence, length: 5, max: 4, of: item, by: number}"
  for table in "${tables[@]}"; do
    load "$table" 1 7 --schema "$table.yaml"
    load "$table" 4 10
    data schema --table "$table" -o json >"$table.json"
  done
  data list -o json >data.json
  rm -r c1 daemons.log
  tar czf "$fixture" .
}

# check NAME COMMAND...: runs a command, and keeps the end of what it says if it fails.
check() {
  if "${@:2}" >out 2>&1; then
    passed=$((passed + 1))
  else
    failures+=("$1: $(tail -n 2 out | tr '\n' ' ' | cut -c1-200)")
  fi
}

# same BEFORE COMMAND...: the command prints all that the JSON file held.
same() { "${@:2}" >now.json && python3 "$here/same.py" "$1" now.json; }

# holds TABLE ROWS
holds() {
  data list --table "$1" -o json | python3 -c 'import json, sys
rows = sum(i["rows"] for i in json.load(sys.stdin)["imports"])
sys.exit(None if rows == int(sys.argv[1]) else f"{rows} rows")' "$2"
}

open_fixture() {
  local table
  tar xzf "$fixture" || exit 2
  check "tables" same data.json data list -o json
  for table in "${tables[@]}"; do
    check "$table: its schema" same "$table.json" data schema --table "$table" -o json
    check "$table: an overlapping export" load "$table" 7 13
    check "$table: each row once" holds "$table" 260
    check "$table: a complete export" load "$table" 8 14 --exports complete
    check "$table: no row lost" holds "$table" 280
    check "$table: an old file again" load "$table" 1 7
    check "$table: no row repeated" holds "$table" 280
  done
  echo "$passed checks passed, ${#failures[@]} failed"
  [ ${#failures[@]} = 0 ] || { printf '  %s\n' "${failures[@]}"; exit 1; }
}

"$1_fixture"
