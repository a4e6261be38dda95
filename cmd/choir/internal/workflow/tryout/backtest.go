package tryout

import (
	"fmt"
	"math"
	"strings"
	"time"

	"choir.example/internal/eval/scorecard"
)

// BacktestKey returns the lines of a job file that record the best model's result on the test rows.
// It is the result behind the verdict: that of the model as nodes would serve it.
// BacktestKey returns nil unless the test rows are the newest rows, after any gap that they need.
func (r *Result) BacktestKey() []byte {
	served := r.BestModel.Federated
	value, baseline := served.Primary(), r.Baseline.Primary()
	if !r.Split.Newest || r.Split.NoGap || math.IsNaN(value) || math.IsNaN(baseline) {
		return nil
	}
	from := ""
	day, _, _ := strings.Cut(r.Split.From, " ")
	if _, err := time.Parse(time.DateOnly, day); err == nil {
		from = fmt.Sprintf(", from: %q", day)
	}
	rows := r.Rows.Test
	comment := `# Result of choir try on later rows, as nodes serve the model. choir status shows
# it for the first release until it has live metrics, unless the schema's label or inputs change.
`
	if r.Slices != nil {
		rows = r.Slices[0].Baskets
		comment += fmt.Sprintf("# Each %s counts as one row. The baseline is %s.\n", r.Log().Unit,
			r.Slices[0].Baseline)
	}
	optional := ""
	if r.worse {
		optional = ", worse: true"
	}
	if share := r.Baseline.Value(scorecard.AveragePrecision); scorecard.IsRare(share) {
		optional += fmt.Sprintf(", average_precision: %f, baseline_precision: %f",
			served.Value(scorecard.AveragePrecision), share)
	}
	const key = "backtest: {metric: %q, value: %f, baseline: %f, rows: %d%s, inputs: %q, " +
		"verdict: %q%s}\n"
	return fmt.Appendf([]byte(comment), key, r.Metric, value, baseline, rows, from, r.inputsDigest,
		r.AgainstBaseline, optional)
}
