# Sourced by the scripts that are called as SCRIPT make|open BINARY FIXTURE.tar.gz. Such a script
# defines make_fixture and open_fixture, and ends with `run`.
set -u
[[ $# = 3 && $1 =~ ^(make|open)$ ]] ||
  { echo "usage: ${0##*/} make|open BINARY FIXTURE.tar.gz" >&2; exit 2; }
here=$(dirname "$(readlink -f "$0")")
. "$here/isolate.sh"
mode=$1
choir=$(readlink -f "$2")
fixture=$(readlink -m "$3")
checkout=$(readlink -f "${COMPAT_CHECKOUT:-$here/..}")
. "$here/federation.sh"
. "$here/lapsed.sh"

run() {
  if [ "$mode" = open ]; then
    tar xzf "$fixture" || exit 2
    open_fixture
    report
    return
  fi
  set -e
  mkdir was
  make_fixture
  stop
  rm -rf ./*.log ./*.token ./*/node.sock soon.* refusal home
  tar czf "$fixture" --owner=0 --group=0 --numeric-owner .
}

# stored NAME COMMAND... saves the command's JSON in make, and compares it with that in open.
stored() {
  if [ "$mode" = make ]; then soon "${@:2}" >"was/$1"; else check "$1" same "$@"; fi
}
same() { soon "${@:2}" >now.json && python3 "$here/same.py" --rounded "was/$1" now.json; }

# resume_node N starts a stored node, with a new token if its certificate is too old to renew.
resume_node() {
  start "n$1" node --config "n$1.yaml"
  if lapsed "n$1" "n$1.log" "970$1"; then
    stop_last
    enrol "$1"
  fi
  ready "970$1"
}

# resume N... starts the stored coordinator and these nodes.
resume() {
  local n
  start c1 coordinator --config c1.yaml
  check "coordinator" ready 9631
  for n; do check "node n$n" resume_node "$n"; done
}

# rounds JOB [LAST] prints a job's rounds without their timing, which a restart may lose.
rounds() {
  pick "[{**r, 'time': None} for r in j['rounds'] if r['round'] <= ${2:-99}]" operator job show "$1"
}

# runs JOB prints a job's runs without their wording and their usage, which a restart may lose.
runs() {
  pick "[{**r, 'reason': None, 'usage': None} for r in j['runs']]" operator job show "$1"
}

# outcomes JOB OUTCOME... checks how the job's runs have ended.
outcomes() { pick "' '.join(r['outcome'] for r in j['runs']) == '${*:2}'" operator job show "$1"; }

# digests MODEL VERSION
digests() {
  pick "[(v['name'], v['digest']) for v in j['variants']]" operator model show "$1" --version "$2"
}

# outputs VERSION COMMAND... prints the values of a prediction, if that release made it.
outputs() { pick "j['model_version'] == '$1' and j['outputs']" "${@:2}"; }

# log_grows checks that the audit log verifies, and that it extends the stored one.
log_grows() {
  "$choir" audit export new.bundle && "$choir" audit verify new.bundle --since run.bundle \
    --root "$(sed -n 's/^root: *\([0-9a-f]*\).*/\1/p' context/context.yaml)"
}

# orders FIRST COUNT prints rows for the schema of write_orders_schema.
orders() {
  awk -v first="$1" -v count="$2" 'BEGIN {
    print "order,customer,total,returned"
    for (i = first; i < first + count; i++)
      printf "o%d,c%d,%d,%s\n", i, i % 100, i * 37 % 900,
        (i * 37 % 900 + i % 7 * 50 > 600 ? "true" : "false")
  }'
}

# write_orders_schema [LINE...]
write_orders_schema() {
  printf '%s\n' 'name: orders' 'unit: order' 'label: returned' "$@" 'columns:' \
    '  - {name: order, key: true}' \
    '  - {name: customer, owner: true}' \
    '  - {name: total, kind: numeric, max: 900, required: true}' \
    '  - {name: returned, kind: boolean, required: true}' >orders.yaml
}
