# Finds Go tests by name, so that stages need no change when tests move.

# Tests that have stages of their own. The stage tests leaves them out.
onnx_tests='TestONNX[A-Za-z0-9_]*'
deploy_tests='TestUnits|TestContainer|TestContainerRuns'

# timed_tests prints the pattern of the tests that have a limit of real time.
timed_tests() {
  local names
  names=$(files_with 'stopwatch\.Limit' '*_test.go' | xargs awk -F '[ (]' '
    FNR == 1 { name = FILENAME }
    /^func Test/ { name = $2 }
    /stopwatch\.Limit/ { print name }' | sort -u)
  if grep -v '^Test' <<<"$names" >&2; then
    echo "no Test function stands above stopwatch.Limit" >&2
    return 1
  fi
  paste -sd '|' - <<<"$names"
}

# files_with PATTERN PATHSPEC... lists the files that have a matching line, committed or not.
files_with() { git grep --untracked -lE "$1" -- "${@:2}"; }

# packages_of reads names of files and lists their packages.
packages_of() { sed -E 's|^|./|; s|/[^/]*$||' | sort -u; }

# packages_with PATTERN [DIRECTORY] lists the packages that have a test whose whole name matches.
# It fails if there is none.
packages_with() {
  files_with "^func ($1)\(" "${2:+$2/}*_test.go" | packages_of | grep . && return
  echo "no test is called $1" >&2
  return 1
}

# unskipped COMMAND... runs a verbose go test, and fails also if a test was skipped.
unskipped() {
  local output code=0
  output=$("$@" 2>&1) || code=1
  echo "$output"
  if grep -B 1 -e '--- SKIP' -e 'no tests to run' <<<"$output"; then code=1; fi
  return $code
}

# named_tests PATTERN [FLAG...] runs the tests whose whole name matches. None may be skipped.
named_tests() {
  local packages
  packages=$(packages_with "$1") || return 1
  unskipped go test -count=1 -v -run "^($1)\$" $packages "${@:2}"
}

# live_tests PATTERN [FLAG...] runs tests of the built binary. None may be skipped.
live_tests() {
  once build_choir && unskipped go test -count=1 -v -run "$1" ./live -binary "$choir" "${@:2}"
}
