package tryout

import (
	"fmt"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
)

// RareClassNote gives the metrics that matter for a rare label, or returns "" if it is not rare.
func (r *Result) RareClassNote() string {
	pair := func(key string) (own, baseline string) {
		return format.MetricPair(r.BestModel.Federated.Value(key), r.Baseline.Value(key))
	}
	if scorecard.IsRare(r.Baseline.Value(scorecard.AveragePrecision)) {
		own, baseline := pair(scorecard.AveragePrecision)
		return fmt.Sprintf("The label is rare. Average precision is %s for %s and %s "+
			"for the baseline.", own, r.subject(), baseline)
	}
	if r.Metric != scorecard.CrossEntropy {
		return ""
	}
	own, baseline := pair("accuracy")
	return fmt.Sprintf("Models are compared by cross entropy, because accuracy hides the label's "+
		"rare classes. Accuracy is %s for %s and %s for the baseline.", own, r.subject(), baseline)
}
