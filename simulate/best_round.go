package simulate

// BestRound is the evaluated round that did best on the test set. It is only reported. In contrast,
// "release: best" chooses the run's model, and uses validation examples to do so.
type BestRound struct {
	Measurement
	Metric string  // name of the metric that chose the round
	Value  float64 // that metric in the best round
	Last   float64 // that metric in the last round
}

// Best returns the round with the highest accuracy, or the lowest loss if the run has no accuracy.
// Regression uses rmse, and recommendation hr@10. Of equal rounds, the first is best. Best returns
// nil if the run diverged or its rounds lack the metric.
func (r *Result) Best() *BestRound {
	if !r.Ended() {
		return nil
	}
	metric, sign := r.rankingMetric()
	values := r.valuesByRound(metric)
	var best *BestRound
	for _, m := range r.Series {
		v, ok := values[m.Round]
		if !ok {
			continue
		}
		if best == nil || sign*v > sign*best.Value {
			best = &BestRound{Measurement: m, Metric: metric, Value: v}
		}
		best.Last = v
	}
	return best
}

// rankingMetric returns the metric that ranks the rounds. Its sign is -1 if lower is better.
func (r *Result) rankingMetric() (name string, sign float64) {
	_, recommends := r.Figures["hr@10"]
	switch {
	case r.LossOnly:
		return "loss", -1
	case recommends:
		return "hr@10", 1
	case r.Classifies():
		return "accuracy", 1
	}
	return "rmse", -1
}

// valuesByRound returns a metric's value in each round that has it.
func (r *Result) valuesByRound(metric string) map[int]float64 {
	values := map[int]float64{}
	for _, d := range r.Details {
		if v, ok := d.Metrics[metric]; ok {
			values[d.Round] = v
		}
	}
	for _, m := range r.Series {
		switch {
		case m.Unmeasured:
		case metric == "accuracy":
			values[m.Round] = m.Accuracy
		case metric == "loss" && !m.NoLoss:
			values[m.Round] = m.Loss
		}
	}
	return values
}
