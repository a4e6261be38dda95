# Keeps Go's race detector from crashing in virtual time (go.dev/issue/78156).
#
# The runtime runs all timers of a synctest bubble under one context of the detector, and such a
# context is not safe for two threads. The bubble's root goroutine fires timers one by one. But a
# goroutine that receives from a timer that is already due fires it itself, and several can do so
# at once. An overlay of runtime/time.go gives these timers the context of the current processor,
# as timers outside of bubbles have. .ci/detector shows the crash, and that races are still found.

# with_race COMMAND... appends the flags of the race detector to a command that runs tests.
with_race() {
  # The arithmetic of keys and signatures works on its own variables. Watching it would make every
  # handshake four times slower.
  local flags=(-gcflags=crypto/internal/fips140/{edwards25519/...,nistec/...,mlkem}=-race=false)
  need gcc || return 1
  if once write_timer_overlay; then
    flags+=(-overlay "$work/timers.json")
  else
    echo "this Go does not take the overlay; tests run on one processor, so timers cannot collide"
    flags+=(-cpu 1)
  fi
  CGO_ENABLED=1 "$@" -race "${flags[@]}"
}

# write_timer_overlay fails if the runtime has changed, or if Go refuses to replace its files, as
# it does for a toolchain in the module cache.
write_timer_overlay() {
  local source within='/^func (t \*timer) unlockAndRun(/,/^}/'
  source=$(go env GOROOT)/src/runtime/time.go
  # The root goroutine clears gp.m.curg while it fires timers.
  sed "${within}s/if bubble == nil {/if bubble == nil || gp.m.curg != nil {/" \
    "$source" >"$work/timers.txt" || return 1
  [ "$(diff "$source" "$work/timers.txt" | grep -c '^>')" = 2 ] || return 1
  printf '{"Replace": {"%s": "%s"}}\n' "$source" "$work/timers.txt" >"$work/timers.json"
  CGO_ENABLED=1 go build -race -overlay "$work/timers.json" runtime
}

watched=(coordinator node privacy internal/state internal/consolepages internal/secagg)

# Lines that start a goroutine.
starts='^[[:space:]]*go [a-zA-Z_(]|\.Go\(|time\.AfterFunc\(|httptest\.New(TLS|Unstarted)?Server'

# Long sweeps on one goroutine.
sweeps='FlippedBit(In|Of|sOf|sNever)|AFaultAtEachWrite'

# detect TIER ARGUMENT... runs tests with the detector.
detect() { with_race runtests "$@" -parallel=3 -timeout=60m -skip="$sweeps"; }

# concurrent_packages lists the packages whose product code starts goroutines, and the inner parts
# of coordinator and node whose tests start a federation or run in virtual time.
concurrent_packages() {
  {
    files_with "$starts" "${watched[@]/%//*.go}" ':!*_test.go'
    files_with '/internal/(fedtest|fixture)"|"testing/synctest"' \
      {coordinator,node}'/internal/*_test.go'
  } | packages_of
}

# race_packages TIER runs all tests of those packages.
race_packages() {
  local packages
  packages=$(concurrent_packages)
  [ -n "$packages" ] || { echo 'found no code that starts goroutines'; return 1; }
  detect "$1" $packages
}

# race_files TIER runs the test files that start goroutines in all other packages.
race_files() {
  local covered files names
  covered=$(concurrent_packages | cut -c3- | paste -sd '|' -)
  files=$(files_with "$starts" "${watched[@]/%//*_test.go}" | grep -vE "^($covered)/[^/]*\$")
  names=$(grep -ho '^func Test[A-Za-z0-9_]*' $files </dev/null | cut -c6- | paste -sd '|' -)
  [ -n "$names" ] || { echo 'found no tests that start goroutines'; return 1; }
  detect "$1" -run "^($names)\$" $(packages_of <<<"$files")
}
