package rounds

import (
	"testing"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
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
	served := rival{Release: state.Release{Job: "other", Version: 3, Variants: []state.Variant{{}}}}
	needsRecentRows := func() bool {
		p := &ParsedJob{Job: jobspec.Job{Declared: j.Declared()}}
		e, err := gatherEvidence(j, p, nil, measurements{}, served)
		if err != nil {
			t.Fatal(err)
		}
		return e.Rival.NeedsRecentRows
	}
	if needsRecentRows() {
		t.Error("a release of all rows needs a comparison on recent rows")
	}
	served.Train = review.Window{At: 1, Newest: 250_000}
	if !needsRecentRows() {
		t.Error("without a complete set, the release needs no comparison on recent rows")
	}
	j.Review = &review.Review{}
	if needsRecentRows() {
		t.Error("a complete set has not compared the models on recent rows")
	}
}

// Seven nodes have sent differences.
func TestGuardEstimatesAreQuotedOnlyForCompleteSets(t *testing.T) {
	for inCompleteSets, hides := range map[int64]bool{7: false, 4: true, 0: true} {
		j := maskedNetwork(t, review.Plan{})
		j.Rounds = []*state.Round{{Number: 13, Phase: state.PhaseClosed, Masks: &state.Masks{},
			Candidates: []state.Digest{{2}}, Evaluation: []state.Evaluation{{Nodes: inCompleteSets}},
			Estimates: []state.Estimate{{Nodes: 7}}}}
		if m := nodeMeasurements(state.New(), j, state.Contender{}); m.hidesFigures != hides {
			t.Errorf("with %d nodes in complete sets, figures are hidden: %v", inCompleteSets, m.hidesFigures)
		}
	}
}
