# Runs steps and records their results. $work is a directory that all stages of one run share.

# step TITLE COMMAND... prints the command's real time and CPU time, and records its output.
step() {
  local title=$1 TIMEFORMAT='%0R %0U %0S' verdict=ok log real user system counts
  log=$(mktemp "$work/step.XXXXXX")
  { time { ("${@:2}") >"$log" 2>&1 || verdict=FAIL; }; } 2>"$log.time"
  read -r real user system < <(tail -n 1 "$log.time")
  counts=$(grep -aE '^[0-9]+ passed, ' "$log" | paste -sd ';' -)
  printf '%-4s %4ds %4ds CPU  %s: %s\n' $verdict "$real" $((user + system)) "$stage" \
    "$title${counts:+ ($counts)}"
  cat "$log" >>"$results/log"
  grep -a '^SKIP ' "$log" | cut -c6- | while read -r line; do skip "$title" "$line"; done
  [ $verdict = ok ] || fail "$title" "$log" || exit 1
}

# skip TITLE REASON records that this machine cannot run something.
skip() { printf '  %s: %s: %s\n' "$stage" "$1" "$2" >>"$results/skipped"; }

# fail TITLE LOG records a failure, with the failing tests in the log or else with its end.
fail() {
  printf '\n=== %s: %s (.ci/run %s)\n' "$stage" "$1" "$stage"
  if grep -aq '^repeat: ' "$2"; then sed -n '/^--- FAIL: /,$p' "$2"; else tail -n 120 "$2"; fi
} >>"$results/failed"

# once COMMAND... runs a command at most once in a run. Other callers wait for it, and get the same
# output and exit code.
once() {
  local key="$*" dir
  dir=$work/once-${key//[^A-Za-z0-9]/-}
  if mkdir "$dir" 2>/dev/null; then
    ("$@") >"$dir/log" 2>&1
    echo $? >"$dir/code"
  fi
  until [ -s "$dir/code" ]; do
    [ -d "$dir" ] || return 1
    sleep 1
  done
  cat "$dir/log"
  return "$(cat "$dir/code")"
}
