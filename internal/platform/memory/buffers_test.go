package memory

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestBuffersAreReusedUntilACollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	first := func(b []byte) *byte { return &b[:1][0] }
	small, large := Buffer(1<<20), Buffer(5<<18)
	Reuse(append(large, 7))
	Reuse(small)
	for _, n := range []int{600 << 10, 3 << 20} {
		if b := Buffer(n); first(b) == first(small) || first(b) == first(large) || cap(b) < n {
			t.Errorf("%d bytes got a spare that does not suit them, or a room of %d", n, cap(b))
		}
	}
	for i, want := range [][]byte{small, large} {
		if b := Buffer(1 << 20); first(b) != first(want) || len(b) != 0 {
			t.Errorf("buffer %d is not the smallest spare, or has %d bytes", i, len(b))
		}
	}
	Reuse(large)
	runtime.GC()
	if first(Buffer(5<<18)) == first(large) {
		t.Error("a spare has outlived a collection")
	}
}
