package tryout

import "choir.example/internal/eval/scorecard"

// baselines returns what a node can predict from its training and validation rows without a model.
func (s scorer) baselines(n *node) []scorecard.Predictor {
	if n.known != nil {
		return s.Baselines(n.known)
	}
	known := scorecard.NewKnown(s.data.Schema)
	known.Series = n.naive != nil
	known.Add(pick(s.data.TrainRows, n.train))
	known.Add(pick(s.data.ValidationRows, n.validation))
	return s.Baselines(known)
}

// baselineScores returns the scores of the strongest baseline on each node's test rows.
func (s scorer) baselineScores(f *fleet) []scorecard.Scores {
	all := make([][]scorecard.Scores, len(f.evaluated))
	for i := range f.evaluated {
		for _, p := range s.baselines(&f.evaluated[i]) {
			all[i] = append(all[i], s.test(&f.evaluated[i], p))
		}
	}
	best, scores := scorecard.Strongest(s.Task, all)
	if f.series != nil {
		f.addBaselines(s.Task, all, best)
	}
	return scores
}

// BaselineDescription describes what the baseline predicts.
func (r *Result) BaselineDescription() string {
	switch {
	case r.Release != nil && r.Release.Recorded:
		return r.Release.recordedBaseline
	case r.Series != nil && r.Series.best != scorecard.Constant:
		return "the " + r.Series.best.Name(r.Metric) + " forecast of each series"
	case r.Metric == "rmse":
		return "always predict the mean"
	case r.Metric == scorecard.CrossEntropy:
		return "always predict each class's share"
	case r.Metric == "ndcg@10":
		return "recommend the most popular items"
	}
	return "always predict the most common class"
}
