package scorecard

import (
	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/job/family"
	"choir.example/model"
	"choir.example/model/task"
)

// Batch holds labelled rows of one node. The other slices are empty, or parallel to Rows.
type Batch struct {
	Rows  []schemas.Row
	Has   [][]int32       // for a recommender, the items that each row's customer already had
	Naive []history.Naive // for time series
}

func (b Batch) slice(from, to int) Batch {
	b.Rows = b.Rows[from:to]
	if len(b.Has) > 0 {
		b.Has = b.Has[from:to]
	}
	if len(b.Naive) > 0 {
		b.Naive = b.Naive[from:to]
	}
	return b
}

// A Predictor writes the outputs of a model or a baseline for rows with the features x.
type Predictor func(b Batch, x, outputs []float32)

// Scorer scores predictions that have the form of one model's outputs.
type Scorer struct {
	Task    task.Task
	Stats   *schemas.Statistics
	Outputs int // per row
}

// For returns the scorer of a model that has a schema.
func For(m *model.Model) (Scorer, error) {
	t, err := task.OfModel(m)
	return Scorer{t, m.Statistics, m.Network.Outputs()}, err
}

func (s Scorer) kind() schemas.Kind { return s.Stats.Schema().LabelColumn().Kind }

// Scores holds the results of one predictor on one node's rows.
type Scores struct {
	Sums model.Evaluation
	// Rows holds each row's contribution to the primary metric, such as its squared error.
	Rows []eval.RowScore
}

// Score scores a predictor on all test rows of one node.
func (s Scorer) Score(b Batch, p Predictor) (out Scores) {
	var logits, targets []float32 // an AUC ranks all rows together
	s.predict(b, []Predictor{p}, func(_, _ int, outputs, y []float32) {
		if s.kind() == schemas.Boolean {
			logits, targets = append(logits, outputs...), append(targets, y...)
		} else {
			s.addRows(&out, outputs, y)
		}
	})
	if s.kind() == schemas.Boolean {
		return Scores{s.Task.Measure(logits, targets), eval.Placements(logits, targets)}
	}
	return out
}

// predict runs each predictor k on a few rows at a time, which start at b.Rows[at], and passes its
// outputs and the labels to `each`. The outputs exclude what a node would never recommend.
func (s Scorer) predict(b Batch, all []Predictor, each func(k, at int, outputs, y []float32)) {
	width := s.Stats.Schema().Features()
	size := min(len(b.Rows), family.ChunkRows(max(width, s.Outputs)))
	x, y := make([]float32, size*width), make([]float32, size)
	outputs := make([]float32, size*s.Outputs)
	for at := 0; at < len(b.Rows); at += size {
		n := min(size, len(b.Rows)-at)
		some, out := b.slice(at, at+n), outputs[:n*s.Outputs]
		s.Stats.RowFeatures(some.Rows, x[:n*width])
		s.Stats.RowLabels(some.Rows, y[:n])
		for k, p := range all {
			task.Outputs(s.Task, boundPredictor{p, some}).Predict(x[:n*width], out)
			task.LeaveOut(out, task.RuledOut(s.Task, some.Has))
			each(k, at, out, y[:n])
		}
	}
}

// boundPredictor adapts a Predictor to a task.Predictor for one batch.
type boundPredictor struct {
	predict Predictor
	batch   Batch
}

func (p boundPredictor) Predict(x, outputs []float32) { p.predict(p.batch, x, outputs) }

func (s Scorer) addRows(to *Scores, outputs, y []float32) {
	primary := s.Task.Figures()[0]
	for i := range y {
		one := s.Task.Measure(outputs[i*s.Outputs:][:s.Outputs], y[i:i+1])
		to.Sums.Add(one)
		row := eval.RowScore{Weight: float64(one.Examples)}
		if one.Examples > 0 {
			row.Value = additive(primary, float64(task.Values(s.Task, &one)[0])/1e6)
		}
		to.Rows = append(to.Rows, row)
	}
}

// AddMisses counts n rows whose class or item the model does not list as wrong predictions.
// Withholding rare values would otherwise improve the metrics. An empty evaluation stays empty.
func AddMisses(kind schemas.Kind, e *model.Evaluation, n int64) {
	t, ok := task.ByKind(kind).(interface {
		AddMisses(*model.Evaluation, int64)
	})
	if ok && e.Examples > 0 {
		t.AddMisses(e, n)
	}
}
