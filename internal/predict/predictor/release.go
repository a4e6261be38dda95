// Package predictor is the step from a release's features to its answer. The node's prediction
// server and package model/predict both take it, so they cannot disagree.
//
// It runs in web pages too, so it must not import the readers of files.
package predictor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/task"
)

// Release is a model that is ready to answer. It is safe for concurrent use.
type Release struct {
	model     *model.Model
	task      task.Task
	predictor task.Predictor
	runner    runner
	catalogue *task.Catalogue // nil unless it is a recommender
}

// New prepares a model that has a schema. It keeps m and only reads it.
func New(m *model.Model) (*Release, error) {
	t, err := task.OfModel(m)
	if err != nil {
		return nil, err
	}
	r := &Release{model: m, task: t, predictor: m.Predictor(), catalogue: task.CatalogueOf(t)}
	r.runner = runnerOf(r)
	return r, nil
}

// Predictor returns the predictor of the release's model, which is safe for concurrent use.
func (r *Release) Predictor() task.Predictor { return r.predictor }

// SelfTest checks that the release answers synthetic rows with numbers.
func (r *Release) SelfTest() error { return r.runner.selfTest(r) }

// Outputs returns the tensors of an answer without data, and without Reasons.
func (r *Release) Outputs() []task.Tensor { return r.task.Answer(r.model.Thresholds, nil) }

// UnseenHandler returns what Schema.ReadInputs shall call for values that the schema does not know.
// They become warnings, or errors if the model wants that.
func (r *Release) UnseenHandler(w *Warnings) func(column string, row int, why, taken string) {
	if r.model.Unseen == model.UnseenRefuse {
		return nil
	}
	return w.Add
}

// Reasons is the name of the output with the columns that contributed most to an answer.
const Reasons = "reasons"

// maxReasons is the largest number of rows with reasons, because they take a prediction a column.
const maxReasons = 64

// Request is what a release is asked.
type Request struct {
	Features []float32 // row after row
	Owned    [][]int32 // for a recommender, the items of each row's owner; may be nil
	Items    any       // number of items that a recommender offers; nil for the default
	Reasons  bool      // whether to add that output
	// items that a recommender must not offer, and the only ones that it may, as JSON values; nil
	// for no such list
	Exclude, Candidates any
	// changes the model's outputs before they become the answer, but not the reasons; may be nil
	Adjust func(outputs []float32)
}

// EncodeItems returns names as a question's JSON has them. A nil slice is no list.
func EncodeItems(names []string) any {
	if names == nil {
		return nil
	}
	list := make([]any, len(names))
	for i, name := range names {
		list[i] = name
	}
	return list
}

// ErrRequest is wrapped by errors about a question that asks for too much. All other errors of
// Answer are a trainer's.
var ErrRequest = errors.New("the question cannot be answered")

// Predict returns the outputs for a question. It reuses and may grow *logits, to which the result
// does not refer. It adds warnings to w.
func (r *Release) Predict(q Request, w *Warnings, logits *[]float32) ([]task.Tensor, error) {
	m := r.model
	rows, width := len(q.Features)/m.Network.Inputs(), m.Network.Outputs()
	requested, err := task.WithItems(r.task, q.Items)
	if err == nil && q.Reasons && rows > maxReasons {
		err = fmt.Errorf("output %s: %d rows, want at most %d", Reasons, rows, maxReasons)
	}
	filter, unreadable := r.filter(q, w)
	if err = cmp.Or(err, unreadable); err != nil {
		return nil, usererr.WithKind(err, ErrRequest)
	}
	*logits = slices.Grow((*logits)[:0], rows*width)[:rows*width]
	p, failure := r.runner.begin(r)
	p.Predict(q.Features, *logits)
	if q.Adjust != nil {
		q.Adjust(*logits)
	}
	task.LeaveOut(*logits, task.RuledOut(r.task, q.Owned))
	filter.Apply(*logits, width)
	prediction := requested.Answer(m.Thresholds, *logits)
	if q.Reasons {
		prediction = append(prediction, task.ReasonsOfModel(p, m, q.Features))
	}
	if err := failure(); err != nil {
		return nil, err
	}
	return prediction, nil
}

// Evaluate returns the sums of the release's task over the examples x with labels y.
func (r *Release) Evaluate(x, y []float32) model.Evaluation {
	return task.Evaluate(r.task, r.predictor, r.model.Network.Outputs(), x, y)
}
