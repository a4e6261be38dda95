# Keeps Go's race detector from crashing in virtual time (go.dev/issue/78156).
#
# The runtime runs all timers of a synctest bubble under one context of the detector, and such a
# context is not safe for two threads. The bubble's root goroutine fires timers one by one. But a
# goroutine that receives from a timer that is already due fires it itself, and several can do so
# at once. An overlay of runtime/time.go gives these timers the context of the current processor,
# as timers outside of bubbles have. .ci/detector shows the crash, and that races are still found.

# with_race build|test ARGUMENT... runs go build or go test with the race detector.
with_race() {
  # The arithmetic of keys and signatures works on its own variables. Watching it would make every
  # handshake four times slower.
  local flags=(-gcflags=crypto/internal/fips140/{edwards25519/...,nistec/...,mlkem}=-race=false)
  need gcc || return 1
  if once write_timer_overlay; then
    flags+=(-overlay "$work/timers.json")
  elif [ "$1" = test ]; then
    echo "this Go does not take the overlay; tests run on one processor, so timers cannot collide"
    flags+=(-cpu 1)
  fi
  CGO_ENABLED=1 go "$1" -race "${flags[@]}" "${@:2}"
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
