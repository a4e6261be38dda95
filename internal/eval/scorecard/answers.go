package scorecard

import (
	"iter"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/kernel"
	"choir.example/model"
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

const minProbability = 1e-6

// Logit returns the output with which a classifier gives a class, or true, the probability p. It
// limits the loss of a class that the model rules out.
func (s Scorer) Logit(p float64) float32 {
	logit := math.Log(max(p, minProbability))
	if s.kind() == schemas.Boolean {
		logit -= math.Log(max(1-p, minProbability))
	}
	return float32(logit)
}

// Answer converts one row's outputs to a number, the probability of true, or that of each class.
// Unlike outputs, answers mean the same in every release.
func (s Scorer) Answer(outputs []float32) []float64 {
	return s.appendAnswer(nil, s.kind(), outputs)
}

// Answers yields the index and the Answer of each row of outputs. The answers share one allocation.
func (s Scorer) Answers(outputs []float32) iter.Seq2[int, []float64] {
	return func(yield func(int, []float64) bool) {
		kind, room := s.kind(), make([]float64, 0, len(outputs))
		for i := range len(outputs) / s.Outputs {
			answer := s.appendAnswer(room, kind, outputs[i*s.Outputs:][:s.Outputs])
			room = answer[len(answer):]
			if !yield(i, slices.Clip(answer)) {
				return
			}
		}
	}
}

func (s Scorer) appendAnswer(answer []float64, kind schemas.Kind, outputs []float32) []float64 {
	switch kind {
	case schemas.Numeric:
		return append(answer, s.Stats.Value(outputs[0]))
	case schemas.Boolean:
		return append(answer, model.Probability(outputs[0]))
	}
	shares := make([]float32, len(outputs))
	kernel.Softmax(shares, outputs)
	answer = slices.Grow(answer, len(shares))
	for _, share := range shares {
		if !(share >= minProbability) { // zeros take less space
			share = 0
		}
		answer = append(answer, float64(share))
	}
	return answer
}

// Recorded returns the predictor of answers that rows hold at the given position.
func (s Scorer) Recorded(at int) Predictor {
	return func(b Batch, _, outputs []float32) {
		for i, row := range b.Rows {
			s.putAnswer(outputs[i*s.Outputs:][:s.Outputs], row[at:])
		}
	}
}

// putAnswer is the inverse of Answer.
func (s Scorer) putAnswer(outputs []float32, answer []float64) {
	if s.kind() == schemas.Numeric {
		copy(outputs, s.OutputsFor(answer[0]))
		return
	}
	for i := range outputs {
		outputs[i] = s.Logit(answer[i])
	}
}

// ConstantAnswer returns the answer of the constant baseline.
func (s Scorer) ConstantAnswer(k *Known) []float64 { return s.Answer(s.constantOutputs(k.labels)) }

// NewRecordedSheet is NewSheet for a recorded result of ConstantAnswer.
func (s Scorer) NewRecordedSheet(constant []float64, series bool) *Sheet {
	one := make([]float32, s.Outputs)
	s.putAnswer(one, constant)
	return s.newSheet(s.baselines(one, series))
}

// RemoveRecordedOffset is Offset.Remove for recorded results of ConstantAnswer and Offset.Mean.
func (s Scorer) RemoveRecordedOffset(shared Predictor, constant, mean []float64) Predictor {
	from, to := make([]float32, s.Outputs), make([]float32, s.Outputs)
	s.putAnswer(from, mean)
	s.putAnswer(to, constant)
	return shifted(shared, from, to)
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
