package state

import (
	"slices"

	"choir.example/internal/eval/releasegate"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// This file presents the stored results of rounds to the leader's rules, and for display. Apply never
// calls it.

// Scores returns the results by which the job decides, for each model that a closed round has
// evaluated.
func (j *Job) Scores(r *Round) []releasegate.Score {
	labelTask := j.task()
	scores := make([]releasegate.Score, len(r.Evaluation))
	if !j.decidesByEstimates(r) {
		for i, e := range r.Evaluation {
			scores[i] = releasegate.ScoreOf(e.Nodes, e.counts(), e.Figures(labelTask))
			scores[i].Distance = e.Distance
			scores[i].Baseline = e.Baseline
		}
		return scores
	}
	for i, e := range r.Estimates {
		scores[i] = releasegate.Score{Nodes: e.Nodes, Rows: e.Rows, RareRows: e.RareRows, Loss: e.Loss,
			Distance: e.Distance, Baseline: e.Baseline, IsEstimate: true}
		if e.Rows > 0 {
			scores[i].Values = releasegate.EstimatedValues(labelTask, e.Metric, e.Loss)
		}
	}
	return scores
}

// StopRule returns the job's early stopping rule.
func (j *Job) StopRule(spec *choirv1.JobSpec) stopping.Rule {
	rule := jobspec.StopRule(spec)
	rule.Pooled = j.Declared().Devices
	return rule
}

// Curve returns the job's learning curve: the scores of the models that it has produced since it last
// started training. `start` is the score of the model that it started from.
func (j *Job) Curve() (start stopping.Point, curve []stopping.Point) {
	labelTask := j.task()
	rounds := j.trainingRounds()
	for i, r := range rounds {
		// Each round evaluates the previous round's model. A masked round adds no point if too few
		// fixed sets sent an evaluation.
		score := j.Scores(r)[0]
		if i == 0 {
			start = score.Point(labelTask, j.Began)
		} else if (r.Masks == nil || !r.Masks.Blind) && !score.LacksMetrics(labelTask) {
			curve = append(curve, score.Point(labelTask, rounds[i-1].Number))
		}
	}
	return start, curve
}

// BestPoint returns the score of the job's best model so far, or the zero Point if it has none.
func (j *Job) BestPoint() stopping.Point {
	best := j.Best.Point
	// Without a stored point, the figures are those of the next training round, which evaluated the model.
	next := slices.IndexFunc(j.Rounds,
		func(r *Round) bool { return r.Number > j.Best.Round && r.isClosedTraining() })
	if best.Examples == 0 && j.Best.Round > 0 && next >= 0 {
		best = j.Scores(j.Rounds[next])[0].Point(j.task(), j.Best.Round)
		best.Rarest = max(best.Rarest, j.Best.Rarest)
	}
	best.Sets = j.Best.Sets
	return best
}
