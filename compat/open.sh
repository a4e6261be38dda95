#!/usr/bin/env bash
# Opens what an earlier version stored: open.sh BINARY FIXTURE.tar.gz
# Prints what does not open as before; exit code 0 if everything does.
set -u
[ $# = 2 ] || { echo "usage: open.sh BINARY FIXTURE.tar.gz" >&2; exit 2; }
. "$(dirname "$0")/isolate.sh"
. "$(dirname "$0")/lapsed.sh"
choir=$(readlink -f "$1") fixture=$(readlink -f "$2") here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d) daemons=() passed=0 failures=()

stop() {
  [ ${#daemons[@]} = 0 ] || kill "${daemons[@]}" 2>/dev/null
  wait
  daemons=()
}
trap 'stop; rm -rf "$work"' EXIT
cd "$work" && tar xzf "$fixture" || exit 1
export HOME=$work/home CHOIR_PASSPHRASE_FILE=$work/passphrase
root=$(sed -n 's/^root: *\([0-9a-f]*\).*/\1/p' home/.config/choir/context.yaml)

# check NAME COMMAND...: runs a command, and keeps the last line of what it says if it fails.
check() {
  local name=$1
  shift
  if "$@" >said 2>&1; then
    passed=$((passed + 1))
  else
    failures+=("$name: $(tail -n 1 said | cut -c 1-150)")
  fi
}

# save FILE COMMAND...: runs a command and keeps its output.
save() { "${@:2}" >"$1"; }

# same BEFORE NOW [KEY...]: compares JSON, without these keys and those that change while a federation runs.
same() { python3 "$here/same.py" "$@" leader term applied state present last_seen seconds report seconds_per_round records; }

# daemon NAME ARGUMENTS...: starts a coordinator or a node.
daemon() {
  "$choir" "${@:2}" --config "$1.yaml" >>"$1.log" 2>&1 &
  daemons+=($!)
}

# ready PORT: waits until the daemon with this health listener is ready.
ready() {
  for _ in $(seq 900); do
    curl -sf "localhost:$1/readyz" >/dev/null && return
    sleep .2
  done
  echo "port $1 is not ready: $(curl -s "localhost:$1/readyz")"
  return 1
}

start_nodes() {
  local i
  for i in 1 2; do
    daemon n$i node
    if lapsed n$i n$i.log 968$i; then
      kill "${daemons[-1]}"
      wait "${daemons[-1]}"
      "$choir" token create --label region=$i --out again$i.token >/dev/null
      daemon n$i node --join-file again$i.token
    fi
    check "node n$i" ready 968$i
  done
}

new_bundle() {
  "$choir" audit export new.bundle && "$choir" audit verify new.bundle --root "$root"
}

# holds EXPRESSION COMMAND...: the expression is true of j, the command's JSON.
holds() {
  "${@:2}" -o json | python3 -c 'import json, sys
j = json.load(sys.stdin)
sys.exit(None if eval(sys.argv[1]) else f"not so: {sys.argv[1]}")' "$1"
}

# The federation starts and trains although a coordinator is missing, which then returns.
for i in 1 2; do daemon c$i coordinator; done
for i in 1 2; do check "without c3: coordinator c$i" ready 961$i; done
start_nodes
check "without c3: the job goes on" "$choir" job continue purchase --rounds 2
check "without c3: to its end" timeout 300 "$choir" job watch purchase
check "without c3: the protocol" holds "j['protocol'] >= 6" "$choir" cluster status
check "without c3: a release by both nodes" \
  holds "j['release'] == 2 and j['rounds'][-1]['accepted'] == 2" "$choir" job show purchase
daemon c3 coordinator
check "c3 returns" ready 9613
check "the log verifies after its return" new_bundle
stop
find . -mindepth 1 -delete && tar xzf "$fixture" || exit 1

# A node's data, without the node; a bundle, without a federation.
check "store without a node" save data1.new "$choir" data list --config n1.yaml -o json
check "its list" same data1.json data1.new
check "old bundle verifies" "$choir" audit verify run.bundle --root "$root"

# The federation starts again.
for i in 1 2 3; do daemon c$i coordinator; done
for i in 1 2 3; do check "coordinator c$i" ready 961$i; done
start_nodes

# It knows what it knew.
check "cluster status" save status.new "$choir" cluster status -o json
check "replicas, nodes" same status.json status.new disk_bytes protocol version
check "job show" save job.new "$choir" job show purchase -o json
check "rounds of the old job" same job.json job.new
check "model list" save models.new "$choir" model list -o json
check "old releases" same models.json models.new
for variant in float32 int8; do
  file=purchase-v1-$variant.safetensors
  check "pull $variant" "$choir" model pull purchase --version 1 --variant $variant --to "new-$file"
  check "$variant: the same bytes" cmp "new-$file" "$file"
done
check "old file to ONNX" "$choir" model export purchase-v1-float32.safetensors --to old.onnx
check "node answers from the old release" "$choir" predict purchase --config n1.yaml -o json hour=9 device=mobile source=advert \
  category=music favourite=false price=80 discount=false rating=2.5 usual_spend=30 visits=0 pages=2 seconds=35

# It goes on.
check "old job goes on" "$choir" job continue purchase --rounds 2
check "to its end" timeout 300 "$choir" job watch purchase
check "new bundle verifies" new_bundle

# A backup is restored on a new node.
printf 'name: n9\ndir: n9\nhttp: ""\n' >n9.yaml
"$choir" token create --out n9.token >/dev/null 2>&1
daemon n9 node --join-file n9.token
for _ in $(seq 900); do
  [ -S n9/node.sock ] && break
  sleep .2
done
check "restore an old backup" "$choir" data restore --config n9.yaml --passphrase-file passphrase n1.backup

# An experiment is reported on and repeated.
check "run directory in a report" "$choir" simulate report run-quick --out report
repeated() {
  "$choir" simulate run run-quick/experiment.yaml -o json >quick.new && python3 - <<'P'
import json
before, now = (json.load(open(name))["final"]["accuracy"] for name in ("quick.json", "quick.new"))
assert now > before - .01, f"accuracy {before} before, {now} now"
P
}
check "an old experiment file, as well as before" repeated

if [ ${#failures[@]} -gt 0 ]; then
  printf '%s\n' "${failures[@]}"
  echo "${#failures[@]} of $((passed + ${#failures[@]})) fell short: ${failures[0]}"
  exit 1
fi
echo "$passed of $passed: everything opens"
