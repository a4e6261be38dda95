# Runs stages and summarises them. Each stage keeps its last results in $state/stages/NAME:
#
#   log         the output of its steps
#   tests.json  the events of go test -json, with each test's time
#   skipped     what it skipped, and why
#   failed      the report of its failures
#   passed      the digest of the inputs on which it passed

# digest_of_inputs covers the files of the checkout, the version of Go, and choir's variables.
digest_of_inputs() {
  {
    git rev-parse 'HEAD^{tree}'
    git diff --binary HEAD
    git ls-files --others --exclude-standard
    git ls-files --others --exclude-standard | git hash-object --stdin-paths
    go version
    echo "$given_libraries"
    env | grep '^CHOIR_' | sort
  } | git hash-object --stdin
}

# run_stages NAME... runs each stage in a shell of its own.
run_stages() {
  local stage results
  for stage; do
    results=$state/stages/$stage
    echo "$stage" >>"$work/stages"
    if $resume && grep -qsx "$inputs" "$results/passed"; then
      printf 'ok   earlier          %s\n' "$stage"
      continue
    fi
    rm -rf "$results" && mkdir "$results" && touch "$results"/{log,skipped,failed} || exit 1
    (. .ci/stages/*/"$stage") || fail "the stage ended early" /dev/null
    [ -s "$results/failed" ] || echo "$inputs" >"$results/passed"
  done
}

# results_of FILE prints that file of each stage of this run.
results_of() {
  local stage
  for stage in $(sort -u "$work/stages"); do cat "$state/stages/$stage/$1"; done
}

# summarise ends with the failures, and fails if there are any.
summarise() {
  local skipped failed
  skipped=$(results_of skipped) failed=$(results_of failed)
  [ -z "$skipped" ] || printf '\nskipped:\n%s\n' "$skipped"
  printf '\nlogs: %s\n' "$state/stages"
  if [ -n "$failed" ]; then
    printf 'failed after %ds:\n%s\n' $SECONDS "$failed"
    return 1
  fi
  printf 'all passed in %ds\n' $SECONDS
}
