// Package task defines the prediction tasks: binary classification, multi-class classification,
// regression, next-item recommendation and texts. The kind of the schema's label selects the task.
// A [Task] computes a model's metrics, decides whether a compressed variant passes the quality gate,
// and converts model outputs to predictions:
//
//	t, err := task.OfModel(m)
//	sums := task.Evaluate(t, predictor, x, y)      // on nodes; the sums of all nodes add up exactly
//	ok := t.Within(&whole, &small, 2000)           // on coordinators: may the small variant be released?
//	answer := t.Answer(thresholds, outputs)        // in the prediction server
//
// To support a new kind of label, add a type that implements Task and register it in the tasks map.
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

// Task evaluates a model and interprets its outputs, for one kind of label.
//
// Coordinators call Check when they replay their logs, and for entries of protocol 7 or older also
// Within and the metrics. For a given Evaluation, these results must therefore never change.
type Task interface {
	// Measure evaluates a model's outputs against the labels y, and returns totals that can be
	// added across nodes. outputs has one row per label.
	Measure(outputs, y []float32) model.Evaluation
	// Check returns an error if the evaluation is impossible: its totals contradict each other, or
	// it has more than limit examples.
	Check(e *model.Evaluation, limit int64) error
	// Figures lists the metrics that are computed from an Evaluation. The first is the primary
	// metric, which quality gates use.
	Figures() []Figure
	// Score computes exact metrics directly from the outputs, rather than from sums over nodes.
	Score(outputs, y []float32) ([]Value, error)
	// Within reports whether a variant is nearly as good as the reference model. The variant's
	// primary metric may be worse by at most `ppm` millionths. The comparison is exact. The result
	// is false if the metric is unknown.
	Within(reference, variant *model.Evaluation, ppm int64) bool
	// Answer converts rows of outputs to the tensors that the prediction server returns. If there
	// are no rows, the tensors have no values but still have their names, types and widths.
	Answer(t model.Thresholds, outputs []float32) []Tensor
}

// taskKind holds the two ways to get the Task for one kind of label: with a schema and without one.
type taskKind struct {
	// The `sums` field is a Task that needs no schema. This Task can only check an existing
	// Evaluation and compute metrics from it.
	sums Task
	// The `of` function builds a Task from a schema, or returns an error if the schema is
	// unsuitable. This Task can evaluate model outputs and convert them to predictions, which the
	// Task in the `sums` field cannot. `stats` is used only for a numeric label.
	of func(s *schemas.Schema, stats *schemas.Statistics) (Task, error)
}

// tasks maps each kind of label to its task.
var tasks = map[schemas.Kind]taskKind{
	schemas.Boolean:  {binaryTask{}, newBinaryTask},
	schemas.Category: {multiclassTask{}, newMulticlassTask},
	schemas.Numeric:  {regressionTask{}, newRegressionTask},
	schemas.ID:       {nextItemTask{}, newNextItemTask},
	schemas.Text:     {textTask{}, newTextTask},
}

// For returns the task for a schema. stats holds the federated statistics that the model was
// trained with. If the schema is unsuitable, the error names the column and suggests a fix.
func For(s *schemas.Schema, stats *schemas.Statistics) (Task, error) {
	label := s.LabelColumn()
	k, ok := tasks[label.Kind]
	if !ok {
		return nil, fmt.Errorf("label %s is a column of kind %s, which models cannot predict; expected "+
			"boolean, numeric, category, id or text",
			label.Name, label.Kind)
	}
	return k.of(s, stats)
}

// OfModel returns the task for a model that has a schema. Unlike For, it also applies two
// properties of the network: whether it outputs a prediction interval, and whether it may recommend
// items that a customer already has. It does not read the parameters.
func OfModel(m *model.Model) (Task, error) {
	t, err := For(m.Schema, m.Statistics)
	switch t := t.(type) {
	case regressionTask:
		t.hasInterval = m.Network.HasWindow()
		return t, nil
	case nextItemTask:
		// A basket recommender's input lists the items to find others for, and never repeats them.
		t.repeats = m.Network.Repeats() && !m.Problem().UsesLog()
		return t, nil
	}
	return t, err
}

// Of returns the task for a schema when no statistics are available yet. The task can check
// existing evaluation sums and compute metrics from them.
func Of(s *schemas.Schema) (Task, error) { return For(s, nil) }

// LabelKind returns the kind of the label column in a JSON-encoded schema, or "" if there is no
// label. It ignores the rest of the schema, which may have been written by an older or newer
// version of choir.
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

// ByKind returns a task for the given kind of label, without a schema. The task can only check
// existing evaluation sums and compute metrics from them. For an unknown kind, it returns the task
// for a boolean label.
func ByKind(kind schemas.Kind) Task {
	if problem, ok := kind.LogProblem(); ok {
		return basketTask{events: problem == schemas.Events}
	}
	if k, ok := tasks[kind]; ok {
		return k.sums
	}
	return binaryTask{}
}

// ForClasses returns the task for a classifier with the given number of outputs. One output means
// binary classification, and several mean multi-class classification. The task has no schema, so it
// can only check existing evaluation sums and compute metrics from them.
func ForClasses(classes int) Task {
	if classes > 1 {
		return multiclassTask{}
	}
	return binaryTask{}
}

// A Predictor computes a model's outputs for each input row. model.Predictor is one implementation.
type Predictor interface {
	Predict(x, outputs []float32)
}

// Asking is a Predictor that wraps a prediction function that can fail (`Ask`), such as a call to
// an external trainer. After the first error, `Ask` is no longer called and the outputs are
// meaningless, so callers must check the Err method. The wrapper is safe for concurrent use if
// `Ask` is.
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

// Err returns the first error from Ask, or nil.
func (a *Asking) Err() error {
	if err := a.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Outputs wraps a model's predictor so that it never predicts something that the task rules out,
// such as an item that the customer already has. Task.Measure and Task.Answer must be given outputs
// from this wrapper.
func Outputs(t Task, p Predictor) Predictor {
	if t, ok := t.(interface{ outputs(p Predictor) Predictor }); ok {
		return t.outputs(p)
	}
	return p
}

// maxOutputsPerBatch is the maximum number of outputs that are evaluated at a time (16 MiB).
const maxOutputsPerBatch = 1 << 22

// Evaluate returns a model's evaluation sums over the examples x with labels y. `outputs` is the
// number of model outputs per example. The optional argument `has` lists the items that each row's
// customer already has; see LeaveOut.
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

// EvaluateByBatch is like Evaluate but takes rows, and computes their features one batch at a time.
func EvaluateByBatch(
	t Task, p Predictor, outputs int, stats *schemas.Statistics, rows []schemas.Row, has ...[]int32,
) (sum model.Evaluation) {
	batch := family.ChunkRows(max(stats.Schema().Features(), outputs))
	schemas.EachBatch(stats, rows, batch, func(first int, x, y []float32) {
		sum.Add(Evaluate(t, p, outputs, x, y, has[min(first, len(has)):]...))
	})
	return sum
}

// EvaluateRows evaluates a model on rows that follow the model's schema, and returns the evaluation
// sums. `owned` holds the items that each customer already has, and may be nil.
func EvaluateRows(
	m *model.Model, rows []schemas.Row, owned *schemas.Holdings,
) (model.Evaluation, error) {
	t, err := OfModel(m)
	if err != nil {
		return model.Evaluation{}, err
	}
	// Evaluate images in batches. Computing the features of all rows at once would triple the
	// memory that the rows use.
	if m.Schema.Image != nil {
		return EvaluateByBatch(t, m.Predictor(), m.Network.Outputs(), m.Statistics, rows), nil
	}
	x, y := m.Statistics.Matrix(rows)
	return Evaluate(t, m.Predictor(), m.Network.Outputs(), x, y, owned.Before(rows)...), nil
}

var errSums = errors.New("unexpected metric sums for a boolean label")
