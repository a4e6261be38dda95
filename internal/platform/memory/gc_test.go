package memory

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

func TestGarbagePercent(t *testing.T) {
	for _, c := range []struct {
		live, scanned uint64
		want          int
	}{{0, 0, 100}, {10 << 20, 1 << 20, 100}, {160 << 20, 1 << 20, 10}, {1 << 30, 1 << 29, 100},
		{1 << 30, 1 << 25, 12}, {1 << 40, 1 << 20, 4}} {
		if got := gcPercent(c.live, c.scanned); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

// The garbage collector's pacing adapts when a model is loaded and freed.
func TestPace(t *testing.T) {
	t.Setenv("GOGC", "")
	PaceGC()
	becomes := func(wanted func(percent uint64) bool) {
		t.Helper()
		percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		for range 10_000 {
			runtime.GC()
			runtime.Gosched()
			metrics.Read(percent)
			if wanted(percent[0].Value.Uint64()) {
				return
			}
		}
		t.Fatalf("it stays at %d", percent[0].Value.Uint64())
	}
	model := make([]float32, 40<<20)
	becomes(func(percent uint64) bool { return percent < 15 })
	runtime.KeepAlive(model)
	becomes(func(percent uint64) bool { return percent == 100 })
	AllowGarbage(1 << 30)
	becomes(func(percent uint64) bool { return percent > 200 })
	AllowGarbage(0)
	becomes(func(percent uint64) bool { return percent == 100 })
}
