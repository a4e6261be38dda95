package scorecard

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

// ForAnswers returns a scorer for answers that were served earlier, possibly by several releases.
// It reads only the label, which is a row's first value. The column must cover all labels and
// answers, and then no error is capped.
func ForAnswers(label schemas.Column) (s Scorer, err error) {
	if label.Kind == schemas.Numeric && label.Min == label.Max {
		label.Max += max(1, math.Abs(label.Max))
	}
	only := &schemas.Schema{Label: label.Name, Columns: []schemas.Column{label}}
	extremes := []schemas.Row{{label.Min}, {label.Max}}
	if s.Stats, err = schemas.NewStatistics(only, schemas.Collect(only, extremes)); err != nil {
		return s, err
	}
	s.Outputs = only.Classes()
	if label.Kind == schemas.ID {
		// The wrapper keeps the task from excluding the items of a history, which the rows lack.
		s.Task = struct{ task.Task }{task.ByKind(label.Kind)}
		return s, nil
	}
	s.Task, err = task.For(only, s.Stats)
	return s, err
}

// Logit returns the output with which a classifier gives a class, or true, the probability p. It
// limits the loss of a class that the model rules out.
func (s Scorer) Logit(p float64) float32 {
	const minProbability = 1e-6
	logit := math.Log(max(p, minProbability))
	if s.kind() == schemas.Boolean {
		logit -= math.Log(max(1-p, minProbability))
	}
	return float32(logit)
}

// Append adds the scores of a later period on the same node. Finish with Scorer.Rerank.
func (s *Scores) Append(later Scores) {
	s.Sums.Add(later.Sums)
	s.Rows = append(s.Rows, later.Rows...)
}

// Rerank ranks the rows of all appended periods together by p, if the label is a boolean. A nil p
// ties all rows, as befits a constant prediction even if it was updated between periods.
func (s Scorer) Rerank(appended *Scores, all []schemas.Row, p Predictor) {
	if s.kind() != schemas.Boolean {
		return
	}
	if p == nil {
		p = func(_ Batch, _, outputs []float32) { clear(outputs) }
	}
	ranked := s.Score(Batch{Rows: all}, p)
	ranked.Sums.Loss, ranked.Sums.Correct = appended.Sums.Loss, appended.Sums.Correct
	*appended = ranked
}
