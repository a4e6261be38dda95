# Sourced by the scripts that run a small federation with the binary $choir. It enters an empty
# directory, so they resolve their paths first.
work=$(mktemp -d)
daemons=()
passed=0
failures=()

# stop [SIGNAL] ends all daemons.
stop() {
  if [ ${#daemons[@]} -gt 0 ]; then
    kill "-${1:-TERM}" "${daemons[@]}" 2>/dev/null || true
    kill -CONT "${daemons[@]}" 2>/dev/null || true
  fi
  wait 2>/dev/null
  daemons=()
}
trap 'stop; cd /; rm -rf "$work"' EXIT
cd "$work" || exit 2
unset CHOIR_NODE
export HOME=$work/home CHOIR_CONTEXT=$work/context CHOIR_PASSPHRASE_FILE=$work/passphrase
mkdir home
(umask 077 && echo 'a few plain words' >passphrase)

# report prints the failed checks, and fails if there are any.
report() {
  echo "$passed checks passed, ${#failures[@]} failed"
  [ ${#failures[@]} = 0 ] || { printf '  %s\n' "${failures[@]}"; false; }
}

# check NAME COMMAND... runs a command, and keeps the end of its output if it fails.
check() {
  if "${@:2}" >out 2>&1; then
    passed=$((passed + 1))
  else
    failures+=("$1: $(tail -n 2 out | tr '\n' ' ' | cut -c1-300)")
  fi
}

# soon COMMAND... repeats a command until it succeeds. After a failed check, it gives up sooner.
soon() {
  local end=$((SECONDS + (${#failures[@]} ? 10 : 180)))
  until "$@" >soon.out 2>soon.err; do
    [ $SECONDS -lt $end ] || { cat soon.out soon.err >&2; return 1; }
    sleep .5
  done
  cat soon.out
}

# pick EXPRESSION COMMAND... prints a part of the command's JSON, j. It fails if that part is empty
# or false.
pick() {
  "${@:2}" | python3 -c 'import json, sys
j = json.load(sys.stdin)
part = eval(f"({sys.argv[1]})")
print(json.dumps(part)) if part else sys.exit(f"not so: {sys.argv[1]} in {j}")' "$1"
}

# refused TEXT COMMAND... succeeds if the command fails with that text.
refused() { ! "${@:2}" >refusal 2>&1 && grep -e "$1" refusal || { cat refusal; false; }; }

# start NAME ARGUMENT... starts a daemon.
start() {
  "$choir" "${@:2}" >"$1.log" 2>&1 &
  daemons+=($!)
}

# stop_last ends the daemon that started last.
stop_last() {
  kill "${daemons[-1]}" 2>/dev/null
  wait "${daemons[-1]}"
  unset 'daemons[-1]'
}

ready() { soon curl -sf "localhost:$1/readyz"; }

bootstrap() {
  printf '%s\n' 'name: c1' 'cluster: shop' 'address: 127.0.0.1:7631' 'dir: c1' \
    'health: 127.0.0.1:9631' >c1.yaml
  start c1 coordinator --bootstrap --config c1.yaml --root-key root.key
  ready 9631
}

# configure N [LINE...] writes the configuration of node nN.
configure() {
  printf '%s\n' "name: n$1" "dir: n$1" "http: 127.0.0.1:870$1" "health: 127.0.0.1:970$1" \
    'poll: 1s' "${@:2}" >"n$1.yaml"
}

# enrol N starts node nN with a new token.
enrol() {
  "$choir" token create --out "n$1.token" >/dev/null &&
    start "n$1" node --join-file "n$1.token" --config "n$1.yaml" && ready "970$1"
}

operator() { timeout 300 "$choir" "$@" -o json; }

# at N ARGUMENT... runs a command on node nN.
at() { "$choir" "${@:2}" --config "n$1.yaml" -o json; }

# generate N gives node nN 500 rows of the schema shop.yaml.
generate() {
  "$choir" data generate shop --seed "$1" --to shop &&
    head -n 501 shop/sessions.csv >rows.csv && mv shop/shop.yaml . &&
    at "$1" data import --schema shop.yaml rows.csv && rm -r shop rows.csv
}

# submit NAME LINE... submits a job, which is plain unless a line says otherwise.
submit() {
  printf '%s\n' "name: $1" "${@:2}" >"$1.job.yaml"
  grep -q '^privacy:' "$1.job.yaml" || echo 'privacy: {updates: plain}' >>"$1.job.yaml"
  operator job submit "$1.job.yaml"
}

# train NAME LINE... submits a job, and waits for its end.
train() { submit "$@" && operator job watch "$1" >/dev/null; }

# trains_on JOB RELEASE adds a round, which must lead to that release.
trains_on() {
  operator job continue "$1" --rounds 1 && operator job watch "$1" >/dev/null &&
    pick "j['release'] == $2" operator job show "$1"
}
