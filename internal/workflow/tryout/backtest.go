package tryout

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// BacktestKey returns the lines of a job file that record the best model's result on the test rows.
// It returns nil unless those are the newest rows.
func (r *Result) BacktestKey() []byte {
	value, baseline := r.BestModel.Federated.primary(), r.Baseline.primary()
	if !r.Split.Newest || math.IsNaN(value) || math.IsNaN(baseline) {
		return nil
	}
	from := ""
	day, _, _ := strings.Cut(r.Split.From, " ")
	if _, err := time.Parse(time.DateOnly, day); err == nil {
		from = fmt.Sprintf(", from: %q", day)
	}
	const text = `# Result of choir try on rows that are later than those it trained on. choir status
# shows it beside the validation metric, which comes from a random split.
backtest: {metric: %q, value: %f, baseline: %f, rows: %d%s}
`
	return fmt.Appendf(nil, text, r.Metric, value, baseline, r.Rows.Test, from)
}
