// Package task says what a model is asked, which follows from the kind of its schema's label. A
// task knows how good a model is, whether a smaller variant is good enough, and what the prediction
// server answers:
//
//	t, err := task.OfModel(m)
//	sums := task.Evaluate(t, predictor, x, y)      // on nodes; the sums of all nodes add up exactly
//	ok := t.Within(&whole, &small, 2000)           // on coordinators: may the small variant be released?
//	answer := t.Answer(thresholds, outputs)        // in the prediction server
//
// A new kind of label is a file with a type that implements Task, and a row in tasks.
package task

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/model"
)

// Task is what a model is asked. Coordinators decide by Check, Within and the figures, and replay
// these decisions from their logs. So for given sums, their results must never change.
type Task interface {
	// Measure returns the sums over examples with a row of outputs each.
	Measure(outputs, y []float32) model.Evaluation
	// Check returns an error for sums that no model gives on up to most examples.
	Check(e *model.Evaluation, limit int64) error
	// Figures lists what follows from the sums. The first figure is the one that a gate bounds.
	Figures() []Figure
	// Score returns the figures of outputs that are all in one place, exactly.
	Score(outputs, y []float32) ([]Value, error)
	// Within reports whether a variant's first figure is at most ppm millionths worse than that of the
	// reference, exactly. Without that figure it is false.
	Within(reference, variant *model.Evaluation, ppm int64) bool
	// Answer returns what the prediction server sends for rows of outputs. The tensors are empty, but
	// complete in all else, if there are none.
	Answer(t model.Thresholds, outputs []float32) []Tensor
}

// taskKind is a row of the table of tasks.
type taskKind struct {
	sums Task // judges sums, whatever the label's values are
	// of returns the task that also measures and answers, or says what the schema lacks. Only a
	// numeric label needs the statistics.
	of func(s *schemas.Schema, stats *schemas.Statistics) (Task, error)
}

// tasks is the table of tasks by the kind of the label.
var tasks = map[schemas.Kind]taskKind{
	schemas.Boolean:  {binaryTask{}, newBinaryTask},
	schemas.Category: {multiclassTask{}, newMulticlassTask},
	schemas.Numeric:  {regressionTask{}, newRegressionTask},
	schemas.ID:       {nextItemTask{}, newNextItemTask},
}

// For returns the task of models of a schema, with the federated statistics that they learnt with.
// The error names the column that no task takes, and what would do.
func For(s *schemas.Schema, stats *schemas.Statistics) (Task, error) {
	label := s.LabelColumn()
	k, ok := tasks[label.Kind]
	if !ok {
		return nil, fmt.Errorf("label %s is a column of kind %s, which no model predicts; want boolean, numeric, category or id",
			label.Name, label.Kind)
	}
	return k.of(s, stats)
}

// OfModel returns the task of a model with a schema. Unlike For it knows how the network ends. It
// does not read the parameters.
func OfModel(m *model.Model) (Task, error) {
	t, err := For(m.Schema, m.Statistics)
	switch t := t.(type) {
	case regressionTask:
		t.hasInterval = m.Network.HasWindow()
		return t, nil
	case nextItemTask:
		t.repeats = m.Network.Repeats()
		return t, nil
	}
	return t, err
}

// Of returns the task of a schema before there are statistics. It judges sums.
func Of(s *schemas.Schema) (Task, error) { return For(s, nil) }

// LabelKind returns the kind of the label in an encoded schema, empty if there is none. It reads
// nothing else, because schemas in logs may be older or newer than this program.
func LabelKind(schema []byte) schemas.Kind {
	var s struct {
		Label   string
		Columns []struct {
			Name string
			Kind schemas.Kind
		}
	}
	if len(schema) > 0 && json.Unmarshal(schema, &s) == nil {
		for _, c := range s.Columns {
			if c.Name == s.Label {
				return c.Kind
			}
		}
	}
	return ""
}

// ByKind returns the task that judges sums of models for a kind of label, whatever its values are.
// For an unknown kind it is that of a boolean label.
func ByKind(kind schemas.Kind) Task {
	if k, ok := tasks[kind]; ok {
		return k.sums
	}
	return binaryTask{}
}

// ForClasses returns the task that judges sums of models with one output for each of several
// classes, or with a single one for yes and no.
func ForClasses(classes int) Task {
	if classes > 1 {
		return multiclassTask{}
	}
	return binaryTask{}
}

// A Predictor writes the outputs of each row, as model.Predictor does.
type Predictor interface {
	Predict(x, outputs []float32)
}

// Asking is a Predictor that may fail, such as a trainer. After the first error it asks no more,
// and its outputs mean nothing. It is safe for concurrent use if Ask is.
type Asking struct {
	Ask func(x, outputs []float32) error
	err atomic.Pointer[error]
}

// Predict implements Predictor.
func (a *Asking) Predict(x, outputs []float32) {
	if a.Err() != nil {
		return
	}
	if err := a.Ask(x, outputs); err != nil {
		clear(outputs)
		a.err.CompareAndSwap(nil, &err)
	}
}

// Err returns the first error.
func (a *Asking) Err() error {
	if err := a.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Outputs returns a model's predictor for a task: it leaves out answers that a row rules out, such
// as items that somebody has already. Measure and Answer want its outputs.
func Outputs(t Task, p Predictor) Predictor {
	if t, ok := t.(interface{ outputs(p Predictor) Predictor }); ok {
		return t.outputs(p)
	}
	return p
}

// maxOutputsPerBatch is how many outputs are measured at a time: 16 MiB.
const maxOutputsPerBatch = 1 << 22

// Evaluate returns the sums of a model with a number of outputs, over the examples x with labels y.
// For has see LeaveOut.
func Evaluate(
	t Task, p Predictor, outputs int, x, y []float32, has ...[]int32,
) (sum model.Evaluation) {
	if len(y) == 0 {
		return sum
	}
	p, has = Outputs(t, p), RuledOut(t, has)
	width, rows := len(x)/len(y), min(len(y), max(1, maxOutputsPerBatch/outputs))
	out := make([]float32, rows*outputs)
	for len(y) > 0 {
		n := min(len(y), rows)
		p.Predict(x[:n*width], out[:n*outputs])
		LeaveOut(out[:n*outputs], has[:min(n, len(has))])
		has = has[min(n, len(has)):]
		sum.Add(t.Measure(out[:n*outputs], y[:n]))
		x, y = x[n*width:], y[n:]
	}
	return sum
}

// EvaluateByBatch is Evaluate for rows, whose features it makes a few at a time.
func EvaluateByBatch(
	t Task, p Predictor, outputs int, stats *schemas.Statistics, rows []schemas.Row, has ...[]int32,
) (sum model.Evaluation) {
	width := stats.Schema().Features()
	batch := min(len(rows), family.ChunkRows(max(width, outputs)))
	x, y := make([]float32, batch*width), make([]float32, batch)
	for len(rows) > 0 {
		n := min(len(rows), batch)
		stats.RowFeatures(rows[:n], x[:n*width])
		stats.RowLabels(rows[:n], y[:n])
		sum.Add(Evaluate(t, p, outputs, x[:n*width], y[:n], has[:min(n, len(has))]...))
		rows, has = rows[n:], has[min(n, len(has)):]
	}
	return sum
}

// EvaluateRows returns the sums of a model over rows of its schema. owned may be nil.
func EvaluateRows(
	m *model.Model, rows []schemas.Row, owned *schemas.Holdings,
) (model.Evaluation, error) {
	t, err := OfModel(m)
	if err != nil {
		return model.Evaluation{}, err
	}
	if m.Schema.Image != nil { // the features of all would take three times the rows' memory
		return EvaluateByBatch(t, m.Predictor(), m.Network.Outputs(), m.Statistics, rows), nil
	}
	x, y := m.Statistics.Matrix(rows)
	return Evaluate(t, m.Predictor(), m.Network.Outputs(), x, y, owned.Before(rows)...), nil
}

var errSums = errors.New("further sums, which the label does not have")
