package jobcmd

import (
	"strings"
	"testing"

	"choir.example/internal/eval/review"
	choirv1 "choir.example/proto/choir/v1"
)

func TestRunText(t *testing.T) {
	quarter := &choirv1.RowWindow{AtMs: 86_400_000, NewestPpm: 250_000}
	const rows = "the most recent rows"
	const next = "|the next run starts at 1970-01-02T00:00:00Z"
	counted := &choirv1.Review{WindowRows: 240}
	for want, s := range map[string]*choirv1.JobStatus{
		"": {},
		"the latest run trains from existing weights, with new statistics|the job trains and " +
			"validates on all rows": {Plan: &choirv1.RunPlan{Anew: true}, Spec: &choirv1.JobSpec{
			Algorithm: []byte(`{"architecture":{"layers":[{"kind":"external","units":1}]}}`)}},
		"the latest run trained from scratch, with new statistics|the job trains and " +
			"validates on " + rows +
			", about 240 across all nodes" + next: {NextRunMs: 86_400_000, Review: counted,
			Plan: &choirv1.RunPlan{Train: quarter, Judge: quarter, Anew: true, Why: review.Due}},
		"the latest run was a trial, and the job did not adopt the trial's settings: " +
			"rows differ" + next: {NextRunMs: 86_400_000,
			Review: counted, Notes: []string{review.TrialLost},
			Plan: &choirv1.RunPlan{Train: quarter, Judge: quarter, Trial: true, Why: "rows differ"}},
		"the job trains on all rows|the job validates on " + rows +
			"|2 runs failed in a row|the next run starts at 1970-01-03T00:00:00Z": {
			Plan: &choirv1.RunPlan{Judge: quarter}, NextRunMs: 2 * 86_400_000, FailedRuns: 2},
		"the latest run is a trial, and trains from scratch with new statistics: rows differ|the job " +
			"trains and validates on " + rows: {Plan: &choirv1.RunPlan{Train: quarter,
			Judge: quarter, Anew: true, Trial: true, Why: "rows differ"}, Review: counted},
	} {
		if got := strings.Join(newJobView(s).Run.text(), "|"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
