package tryout

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// BacktestKey returns the lines of a job file that record the best model's result on the test rows.
// Like a release's validation metric, it is the result without personalisation, except for baskets.
// BacktestKey returns nil unless the test rows are the newest rows.
func (r *Result) BacktestKey() []byte {
	value, baseline := r.BestModel.Shared.Primary(), r.Baseline.Primary()
	if !r.Split.Newest || math.IsNaN(value) || math.IsNaN(baseline) {
		return nil
	}
	from := ""
	day, _, _ := strings.Cut(r.Split.From, " ")
	if _, err := time.Parse(time.DateOnly, day); err == nil {
		from = fmt.Sprintf(", from: %q", day)
	}
	rows := r.Rows.Test
	comment := `# Result of choir try on rows that are later than those it trained on, without
# personalisation. choir status shows it beside the validation metric, which comes from a
# random split, until the schema's label or inputs change.
`
	if r.Slices != nil {
		value, rows = r.BestModel.Federated.Primary(), r.Slices[0].Baskets
		comment = `# Result of choir try on later baskets, as nodes serve the model. Each basket
# counts as one row. The baseline is ` + r.Slices[0].Baseline + `. choir status shows both
# until the schema's label or inputs change.
`
	}
	const key = "backtest: {metric: %q, value: %f, baseline: %f, rows: %d%s, inputs: %q}\n"
	return fmt.Appendf([]byte(comment), key, r.Metric, value, baseline, rows, from, r.inputsDigest)
}
