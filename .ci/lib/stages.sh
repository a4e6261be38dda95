# Runs stages and summarises them. Each stage keeps its last results in $state/stages/NAME:
#
#   log         the output of its steps
#   tests.json  the events of go test -json, with each test's time
#   skipped     what it skipped, and why
#   failed      the report of its failures

# run_stages NAME... runs the stages in turn, except those that $resume or $budget leaves out.
run_stages() {
  local stage
  for stage; do
    if $resume && is_current "$stage"; then
      printf 'ok   earlier          %s\n' "$stage"
      cat "$records/$stage.skipped" >>"$work/skipped" 2>/dev/null || true
    elif fits_budget "$stage"; then
      run_stage
    else
      echo "$stage" >>"$work/postponed" || exit 1
    fi
  done
}

# fits_budget STAGE expects the stage to take as long as when it last passed.
fits_budget() {
  [ -z "$budget" ] || [ $((SECONDS + $(expected_seconds "$1"))) -lt "$budget" ]
}

# run_stage runs $stage in a shell of its own. It exits if it cannot store the results.
run_stage() {
  local results=$state/stages/$stage began=$SECONDS
  rm -rf "$results" && mkdir "$results" && touch "$results"/{log,skipped} &&
    echo "$stage" >>"$work/stages" || exit 1
  (source_stage)
  [ $? = 0 ] || fail "the stage ended early" /dev/null || exit 1
  cat "$results/skipped" >>"$work/skipped" && record_results $((SECONDS - began)) || exit 1
}

# source_stage ends its shell at an unknown command, so that a mistyped step cannot pass. Bash
# ignores the trap if any caller is part of a condition.
source_stage() {
  trap '[ $? != 127 ] || exit 1' ERR
  . .ci/stages/*/"$stage"
}

# record_results SECONDS
record_results() {
  local seconds=$1 before
  # Results from Go's test cache say nothing about the time that the next run needs.
  before=$(expected_seconds "$stage")
  if grep -aq '(cached)' "$results/log" && [ "$before" -gt "$seconds" ]; then seconds=$before; fi
  if [ -e "$results/failed" ]; then
    record_failure "$stage" "$seconds"
  elif ! grep -aq '^0 passed, ' "$results/log"; then # a step that skipped all tests proves nothing
    cp "$results/skipped" "$records/$stage.skipped" && record_pass "$stage" "$seconds"
  fi
}

# failed_stages lists the stages that have failed in this run.
failed_stages() {
  local stage
  for stage in $(sort -u "$work/stages"); do
    [ ! -e "$state/stages/$stage/failed" ] || echo "$stage"
  done
}

print_failures() {
  local stage
  for stage in $(failed_stages); do cat "$state/stages/$stage/failed"; done
}

# slowest_tests prints the 50 tests and scripts that took longest in this run. Go reports no CPU time
# for a test, so these are real times, which include waiting and grow with the machine's load.
slowest_tests() {
  local stage event='"(pass|fail)","Package":"[^/"]*/([^"]*)","Test":"([^/"]*(Scripts/[^"]*)?)"'
  for stage in $(sort -u "$work/stages"); do
    [ -f "$state/stages/$stage/tests.json" ] || continue
    sed -nE "s#.*$event,\"Elapsed\":([0-9]+).*#\5s $stage: ./\2 \3#p" \
      "$state/stages/$stage/tests.json"
  done | sort -rn | sed -n '1,50s/^/  /p'
}

# summarise ends with the failures, and returns the exit code of the run.
summarise() {
  local failed slowest
  failed=$(failed_stages | paste -sd ' ' -)
  slowest=$(slowest_tests)
  [[ -z $slowest || $mode = stages ]] || printf '\nslowest tests:\n%s\n' "$slowest"
  [ ! -s "$work/skipped" ] || printf '\nskipped:\n%s\n' "$(sort "$work/skipped")"
  [ ! -s "$work/postponed" ] ||
    printf '\npostponed for lack of time:\n%s\n' "$(print_records $(<"$work/postponed"))"
  [ "$mode" != full ] ||
    printf '\nrun the studies that your changes can affect:\n%s\n' \
      "$(print_records $(stages_of studies))"
  printf '\nlogs: %s\n' "$state/stages"
  if [ -n "$failed" ]; then
    printf 'failed after %ds: %s\n' $SECONDS "$failed"
    print_failures
    return 1
  elif [ -s "$work/postponed" ]; then
    printf 'incomplete after %ds, with no failure; to finish: .ci/run %s\n' $SECONDS "$mode"
    return 3
  elif [[ $mode = full || $mode = studies ]] && [ "$(digest_of_inputs)" != "$inputs" ]; then
    printf 'incomplete after %ds, because files changed during the run\n' $SECONDS
    return 3
  else
    printf 'all passed in %ds\n' $SECONDS
  fi
}
