package simulate

import (
	"bytes"
	"fmt"
	"os"
	"runtime/debug"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// resident returns a field of /proc/self/status, in MB.
func resident(t *testing.T, name string) float64 {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		tier.Unsupported(t, "%v", err)
	}
	var kb float64
	for line := range bytes.Lines(status) {
		if rest, ok := bytes.CutPrefix(line, []byte(name+":")); ok {
			if _, err := fmt.Sscan(string(rest), &kb); err != nil {
				t.Fatal(err)
			}
		}
	}
	return kb / 1024
}

// TestFootprint measures the memory that a run with 3,400 nodes needs in addition to its data, and
// how long the run takes to start. The data is loaded beforehand. The test must not run in parallel
// with other tests.
func TestFootprint(t *testing.T) {
	tier.Limits.Require(t)
	x := benchExperiment(model.Architecture{Name: "mlp"}, []int{784}, 10, 20_000)
	x.Rounds, x.Evaluation.Every = 3, 3
	debug.FreeOSMemory()
	before := resident(t, "VmRSS")
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		// Writing to clear_refs resets the peak resident size, which this test requires.
		tier.Unsupported(t, "%v", err)
	}
	start := time.Now()
	trial, err := newTrial(x, RunConfig{})
	if err != nil {
		t.Fatal(err)
	}
	e, err := newSyncEngine(trial)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Since(start)
	for round := range x.Rounds {
		if _, err := e.round(t.Context(), round+1); err != nil {
			t.Fatal(err)
		}
		trial.finishRound(t.Context(), round+1, 50, e.global)
	}
	peak := resident(t, "VmHWM") - before
	t.Logf("begins after %v, %.0f MB beyond the data at most", began, peak)
	if peak > 90 {
		t.Errorf("%.0f MB beyond the data, want at most 90", peak)
	}
	tier.Limits.Within(t, "the start", began, 200*time.Millisecond)
}
