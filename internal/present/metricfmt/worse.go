package metricfmt

import (
	"fmt"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
)

// DescribeWorse describes a result that is clearly worse than its baseline. `where` names the rows,
// as in "on public rows".
func DescribeWorse(r scorecard.Result, where string) string {
	own, base := format.MetricPair(r.Model, r.Baseline)
	return fmt.Sprintf("the model is clearly worse than its baseline %s: %s %s, baseline %s", where,
		titleOf(r.Metric), own, base)
}
