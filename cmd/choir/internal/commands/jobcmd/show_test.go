package jobcmd

import (
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/present/runs"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

func TestRunsReplaceRoundsIfTheJobHasAny(t *testing.T) {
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

func TestResultsOnTooFewRowsAreMarkedAndNotPlotted(t *testing.T) {
	for why, want := range map[*reasons.Reason]bool{
		reasons.New(reasons.TooFewEvaluated, "2 rows", 10): true,
		reasons.New(reasons.TooFewPeriods, 5):              false,
	} {
		standing := &choirv1.Standing{Scorecard: &choirv1.Scorecard{Metric: "auc", Model: 318_000}}
		standing.Reason, standing.Cause = reasonpb.Encode(why)
		v := newJobView(&choirv1.JobStatus{Runs: []*choirv1.RunStatus{{Standing: standing}}})
		var out strings.Builder
		err := v.printRuns(&out)
		_, plotted := runs.Chart(v.Runs)
		marked := strings.Contains(out.String(), "AUC 0.318 (too few rows)")
		if err != nil || plotted == want || marked != want {
			t.Errorf("%s: plotted %v, %v\n%s", why, plotted, err, &out)
		}
	}
}

func TestPooledMetricsAppearOnlyWithRounds(t *testing.T) {
	s := &choirv1.JobStatus{Runs: []*choirv1.RunStatus{{Number: 2, Outcome: "lost"}}}
	s.Reason, s.Cause = reasonpb.Encode(reasons.Join(reasons.New(reasons.NotReleased,
		reasons.New(reasons.NotBetter, "AUC", "0.811", "0.799")), reasons.Plain("next run at noon")))
	for rounds, want := range map[bool]string{false: "stays in use; next run", true: "0.799"} {
		var out strings.Builder
		err := (&showCommand{Rounds: rounds}).print(&out, new(newJobView(s)), s)
		if err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("job show lacks %s: %v\n%s", want, err, &out)
		}
	}
}
