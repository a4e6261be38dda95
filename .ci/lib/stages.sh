# Runs stages and summarises them. Each stage keeps its last results in $state/stages/NAME:
#
#   log         the output of its steps
#   tests.json  the events of go test -json, with each test's time
#   skipped     what it skipped, and why
#   failed      the report of its failures
#   passed      the digest of the inputs on which it passed

# digest_of_inputs covers the files of the checkout, the version of Go, and choir's variables.
digest_of_inputs() {
  local tree
  tree=$(export GIT_INDEX_FILE=$work/index && git read-tree HEAD && git add -A && git write-tree) ||
    return 1
  {
    echo "$tree"
    go version
    echo "$given_libraries"
    env | grep '^CHOIR_' | sort
  } | git hash-object --stdin
}

passed() { grep -qsx "$inputs" "$state/stages/$1/passed"; }

# run_stages NAME... runs each stage in a shell of its own.
run_stages() {
  local stage results
  for stage; do
    results=$state/stages/$stage
    echo "$stage" >>"$work/stages" || exit 1
    # A stage that skipped all tests of a step may be able to run them now.
    if $resume && passed "$stage" && ! grep -aq '^0 passed, ' "$results/log"; then
      printf 'ok   earlier          %s\n' "$stage"
      continue
    fi
    rm -rf "$results" && mkdir "$results" && touch "$results"/{log,skipped} || exit 1
    (. .ci/stages/*/"$stage") || fail "the stage ended early" /dev/null || exit 1
    [ -e "$results/failed" ] || echo "$inputs" >"$results/passed"
  done
}

# results_of FILE prints that file of each stage of this run.
results_of() {
  local stage
  for stage in $(sort -u "$work/stages"); do cat "$state/stages/$stage/$1" 2>/dev/null; done
}

# summarise ends with the failures, and fails if there are any.
summarise() {
  local stage skipped failed=
  for stage in $(sort -u "$work/stages"); do passed "$stage" || failed+=" $stage"; done
  skipped=$(results_of skipped)
  [ -z "$skipped" ] || printf '\nskipped:\n%s\n' "$skipped"
  printf '\nlogs: %s\n' "$state/stages"
  if [ -n "$failed" ]; then
    printf 'failed after %ds:%s\n' $SECONDS "$failed"
    results_of failed
    return 1
  fi
  printf 'all passed in %ds\n' $SECONDS
}
