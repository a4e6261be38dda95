package jobcmd

import (
	"strings"
	"testing"

	"choir.example/internal/eval/review"
	choirv1 "choir.example/proto/choir/v1"
)

func TestRunText(t *testing.T) {
	quarter := &choirv1.RowWindow{AtMs: 86_400_000, NewestPpm: 250_000}
	const rows = "the newest rows"
	const next = "|runs next at 1970-01-02T00:00:00Z"
	counted := &choirv1.Review{WindowRows: 240}
	for want, s := range map[string]*choirv1.JobStatus{
		"": {},
		"its latest run trained anew, with new statistics|learns from and is judged on " + rows +
			", about 240 over all nodes" + next: {NextRunMs: 86_400_000, Review: counted,
			Plan: &choirv1.RunPlan{Train: quarter, Judge: quarter, Anew: true, Why: review.Due}},
		"its latest run was a trial, and lost: rows differ" + next: {NextRunMs: 86_400_000,
			Review: counted, Notes: []string{review.TrialLost},
			Plan: &choirv1.RunPlan{Train: quarter, Judge: quarter, Trial: true, Why: "rows differ"}},
		"learns from all rows|is judged on " + rows + "|2 runs in a row failed|" +
			"runs next at 1970-01-03T00:00:00Z": {
			Plan: &choirv1.RunPlan{Judge: quarter}, NextRunMs: 2 * 86_400_000, FailedRuns: 2},
		"its latest run is a trial, and trains anew with new statistics: rows differ|" +
			"learns from and is judged on " + rows: {Plan: &choirv1.RunPlan{Train: quarter,
			Judge: quarter, Anew: true, Trial: true, Why: "rows differ"}, Review: counted},
	} {
		if got := strings.Join(newJobView(s).Run.text(), "|"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
