# Runs steps and records their results. $work is a directory that all stages of one run share.

# step TITLE COMMAND... prints the command's real time and CPU time, and its output if it failed.
step() {
  local title=$1 TIMEFORMAT='%0R %0U %0S' code=0 log real user system took report
  log=$(mktemp)
  { time { ("${@:2}") >"$log" 2>&1 || code=1; }; } 2>"$log.time"
  read -r real user system < <(tail -n 1 "$log.time")
  took=$(printf '%4ds %4ds CPU' "$real" $((user + system)))
  if [ $code = 0 ]; then
    printf 'ok   %s  %s: %s\n' "$took" "$stage" "$title"
    return 0
  fi
  # What tests say may stand far above the end.
  report=$(
    grep -aE '^(FAIL[[:space:]]+[^[:space:]]|signal: )' "$log" | head -n 5
    grep -aE -m 1 -A 14 '^(panic|fatal error|SIG[A-Z]+): ' "$log" | cut -c1-200
    grep -aE '^ *(--- FAIL|[a-z_0-9]+_test\.go:[0-9]+: )' "$log" | cut -c1-500 | head -n 40
    grep -aE -B 8 '^ *FAIL: testdata/' "$log" | cut -c1-500 | head -n 60
    tail -n 120 "$log"
  )
  printf 'FAIL %s  %s: %s\n%s\n' "$took" "$stage" "$title" "$report"
  echo "$stage: $title" >>"$work/failed"
}

# skip TITLE REASON says that this machine cannot run a step.
skip() { printf 'SKIP                  %s: %s: %s\n' "$stage" "$1" "$2"; }

# fail TEXT records a failure outside of a step.
fail() {
  printf 'FAIL                  %s\n' "$1"
  echo "$1" >>"$work/failed"
}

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
