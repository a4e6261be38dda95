package tryout

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// BacktestKey returns the lines of a job file that record the best model's result on the test rows.
// Like a release's validation metric, it is the result without personalisation. BacktestKey returns
// nil unless the test rows are the newest rows.
func (r *Result) BacktestKey() []byte {
	value, baseline := r.BestModel.Shared.primary(), r.Baseline.primary()
	if !r.Split.Newest || math.IsNaN(value) || math.IsNaN(baseline) {
		return nil
	}
	from := ""
	day, _, _ := strings.Cut(r.Split.From, " ")
	if _, err := time.Parse(time.DateOnly, day); err == nil {
		from = fmt.Sprintf(", from: %q", day)
	}
	const text = `# Result of choir try on rows that are later than those it trained on, without
# personalisation. choir status shows it beside the validation metric, which comes from a
# random split, until the schema's label or inputs change.
backtest: {metric: %q, value: %f, baseline: %f, rows: %d%s, inputs: %q}
`
	return fmt.Appendf(nil, text, r.Metric, value, baseline, r.Rows.Test, from, r.inputsDigest)
}
