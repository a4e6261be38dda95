package rounds

import (
	"testing"
	"time"

	"choir.example/internal/coordinator/state"
	"choir.example/internal/eval/review"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// maskedNetwork returns a recurring job with one fixed set, whose next round collects statistics.
func maskedNetwork(t *testing.T, plan review.Plan) *state.Job {
	spec, err := proto.Marshal(&choirv1.JobSpec{Name: "j", Schema: []byte("{}"), Rounds: 12,
		EveryMs:       1,
		MinimumCohort: 3, Differences: true, Algorithm: []byte(`{"privacy": {"updates": "masked"}}`)})
	if err != nil {
		t.Fatal(err)
	}
	return &state.Job{Name: "j", Spec: spec, State: state.JobRunning, Began: 10, Plan: plan,
		Served: state.Digest{1}, Fixed: [][]string{{"a", "b", "c", "d"}}}
}

func TestOnlyOptionalStatisticsStopWaitingForASet(t *testing.T) {
	three := []string{"a", "b", "c"}
	for name, c := range map[string]struct {
		why    string
		free   []string
		waited time.Duration
		fails  bool
	}{
		"a member has left":   {review.Due, three, time.Minute, true},
		"it may be back soon": {review.Due, three, time.Second, false},
		"the set is complete": {review.Due, []string{"a", "b", "c", "d"}, time.Minute, false},
		"a restart":           {"it was restarted", three, time.Minute, false},
	} {
		j := maskedNetwork(t, review.Plan{FromScratch: true, Why: c.why})
		if err := checkStatisticsWait(&state.State{}, j, c.free, c.waited); (err != nil) != c.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAReleaseOfRecentRowsIsNotReplacedWithoutAComparison(t *testing.T) {
	j := maskedNetwork(t, review.Plan{})
	served := state.Release{Job: "other", Version: 3}
	if why := whyNotOnRecentRows(j, served); why != nil {
		t.Errorf("a release of all rows: %v", why)
	}
	served.Train = review.Window{At: 1, Newest: 250_000}
	if why := whyNotOnRecentRows(j, served); !why.Is(reasons.NotCompared) {
		t.Errorf("without a complete set: %v", why)
	}
	j.Review = &review.Review{}
	if why := whyNotOnRecentRows(j, served); why != nil {
		t.Errorf("with a complete set: %v", why)
	}
}
