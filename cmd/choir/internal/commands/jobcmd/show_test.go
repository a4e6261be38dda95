package jobcmd

import (
	"regexp"
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestRunsReplaceRoundsUnlessTheCoordinatorIsOlder(t *testing.T) {
	card := &choirv1.Scorecard{Metric: "auc", Model: 810_000, Baseline: 620_000}
	for _, c := range []struct {
		runs          []*choirv1.RunStatus
		shown, listed string
	}{
		{nil, `ROUND +ATTEMPT`, "round 517"},
		{[]*choirv1.RunStatus{{Number: 8, Outcome: "running", Trained: 3, Planned: 40}},
			`(?s)\n8 .* 3 of 40 .*--runs 0`, "8 (3 of 40 rounds)"},
		{[]*choirv1.RunStatus{{Number: 8, Outcome: "lost", Trial: true,
			Standing: &choirv1.Standing{Scorecard: card}}}, `8 \(trial\) .*0.810 +0.620 +not better`, "8"},
	} {
		s := &choirv1.JobStatus{Round: 517, Runs: c.runs, Rounds: []*choirv1.RoundStatus{{Round: 517}}}
		var out strings.Builder
		err := (&showCommand{}).print(&out, new(newJobView(s)), s)
		if err != nil || !regexp.MustCompile(c.shown).MatchString(out.String()) {
			t.Errorf("job show lacks %s: %v\n%s", c.shown, err, &out)
		}
		if got := latestRunText(s); got != c.listed {
			t.Errorf("job list says %q, want %q", got, c.listed)
		}
	}
}
