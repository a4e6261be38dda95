package jobcmd

import (
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestRunText(t *testing.T) {
	quarter := &choirv1.RowWindow{AtMs: 86_400_000, NewestPpm: 250_000}
	const rows = "the newest 25 % of the rows that each node had at 1970-01-02T00:00:00Z, and all " +
		"later ones"
	for want, s := range map[string]*choirv1.JobStatus{
		"": {},
		"learns from all rows|is judged on " + rows + "|2 runs in a row failed|" +
			"runs next at 1970-01-03T00:00:00Z": {
			Plan: &choirv1.RunPlan{Judge: quarter}, NextRunMs: 2 * 86_400_000, FailedRuns: 2},
		"its latest run is a trial, and trains anew with new statistics: rows differ|" +
			"learns from and is judged on " + rows: {Plan: &choirv1.RunPlan{Train: quarter,
			Judge: quarter, Anew: true, Trial: true, Why: "rows differ"}},
	} {
		if got := strings.Join(newJobView(s).Run.text(), "|"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
