package state_test

import (
	"reflect"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

// A job's specification is parsed when the job is submitted or restored. Later access allocates
// nothing and returns the current specification, even if the number of rounds has changed.
func TestJobsAreParsedOnce(t *testing.T) {
	tier.Long.Require(t)
	jobs := 0
	for _, tr := range transcripts(t) {
		states := history(t, tr.entries(t))
		live := states[len(states)-1]
		for _, s := range []*state.State{live, restore(t, snap(t, live))} {
			for name, j := range s.Jobs {
				jobs++
				var got jobspec.Declared
				if n := testing.AllocsPerRun(10, func() { got = j.Declared() }); n > 0 {
					t.Errorf("%s: job %s is parsed again, with %v allocations", tr.name, name, n)
				}
				want := jobspec.Declare(j.MustSpec()).Since(j.Began)
				if !reflect.DeepEqual(got, want) {
					t.Errorf("%s: job %s declares %+v, want %+v", tr.name, name, got, want)
				}
			}
		}
	}
	if jobs == 0 {
		t.Fatal("the transcripts have no jobs")
	}
}
