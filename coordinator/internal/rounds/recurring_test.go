package rounds

import (
	"strings"
	"testing"

	"choir.example/internal/eval/review"
	"choir.example/internal/present/advice"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// resting returns a state with an idle daily job that was trained on the given window. The job's
// review calls for a trial, because far more rows of that kind are now available.
func (l *testLeader) resting(train review.Window) (*state.State, *state.Job) {
	spec, err := proto.Marshal(&choirv1.JobSpec{Name: testJob, Model: "m", Schema: []byte("{}"),
		EveryMs: 86400e3, MinimumCohort: 2})
	l.must(err)
	rows := make([]int64, review.Bands)
	rows[0] = 1000
	j := &state.Job{Name: testJob, Spec: spec, State: state.JobRunning, Wakes: 1 << 50,
		Runs: state.Runs{MayTry: true}}
	j.Runs.Review = &review.Review{Rows: rows, WindowRows: 100, NewRows: 1000}
	s := *l.Replica.State()
	s.Releases = map[string][]state.Release{
		"m": {{Version: 1, Train: train, Variants: []state.Variant{{Published: true}}}}}
	return &s, j
}

func TestAMaskedJobNeedsATermForWindowsAndTrials(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b c")
		for _, renews := range []bool{false, true} {
			s, j := l.resting(review.Window{At: 1, Newest: 50_000})
			spec := j.MustSpec()
			spec.Algorithm = []byte(`{"privacy":{"updates":"masked"}}`)
			masked, err := proto.Marshal(spec)
			l.must(err)
			j.Spec, j.Renews = masked, renews
			_, tries := l.trialOf(s, j, 2)
			plan := l.scheduledPlan(t.Context(), s, j, 2)
			notes := advice.Join(WhyUnplanned(s, j), "\n").String()
			if tries != renews || (plan != review.Plan{}) != renews ||
				strings.Contains(notes, "--renew-statistics") == renews {
				t.Errorf("with the term %v: trial %v, plan %+v, notes %q", renews, tries, plan, notes)
			}
		}
	})
}

func TestPublicValidationRowsAreNoted(t *testing.T) {
	for algorithm, want := range map[string]int{`{}`: 1, `{"privacy":{"protect":"example"}}`: 0} {
		spec, err := proto.Marshal(&choirv1.JobSpec{Schema: []byte("{}"), EveryMs: 86400e3,
			Validation: []byte("rows"), Algorithm: []byte(algorithm)})
		if err != nil {
			t.Fatal(err)
		}
		j := &state.Job{Name: testJob, Spec: spec, State: state.JobRunning}
		if notes := WhyUnplanned(&state.State{Protocol: protocol.Floor}, j); len(notes) != want {
			t.Errorf("with %s the notes are %q", algorithm, notes)
		}
	}
}
