// Package predictor computes a release's predictions from encoded features. The node's prediction
// server and package model/predict both use it, so they return the same results. Call New, then
// Release.Predict.
//
// The package is also compiled for web browsers, so it must not import the data file readers.
package predictor

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/task"
)

// Release is a model that is ready to make predictions. It is safe for concurrent use.
type Release struct {
	model     *model.Model
	task      task.Task
	predictor task.Predictor
	runner    runner
	catalogue *task.Catalogue // nil unless the model is a recommender
}

// New prepares m, which must have a schema, for prediction. It retains m but does not modify it.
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

// Catalogue returns the index of a recommender's items, or nil for any other model.
func (r *Release) Catalogue() *task.Catalogue { return r.catalogue }

// SelfTest checks that the release's predictions for synthetic rows are finite.
func (r *Release) SelfTest() error { return r.runner.selfTest(r) }

// Outputs describes the output tensors of a prediction, except the optional "reasons" output. The
// returned tensors contain no data.
func (r *Release) Outputs() []task.Tensor { return r.task.Answer(r.model.Thresholds, nil) }

// UnseenHandler returns the callback that Schema.ReadInputs calls for values that are not in the
// schema. The callback adds a warning to w. If the model is configured to reject such values,
// UnseenHandler returns nil, and Schema.ReadInputs then reports them as errors.
func (r *Release) UnseenHandler(w *Warnings) func(column string, row int, why, taken string) {
	if r.model.Unseen == model.UnseenRefuse {
		return nil
	}
	return w.Add
}

// Reasons is the name of the output that lists the columns that contributed most to a prediction.
const Reasons = "reasons"

// maxReasons is the maximum number of rows in a request that asks for the Reasons output. That
// output is expensive, because it needs one extra prediction per column.
const maxReasons = 64

// Request holds the inputs and options of a prediction.
type Request struct {
	Features []float32 // in row-major order
	// Owned lists, for each row, the items that the row's customer already has. It applies only to
	// a recommender, and may be nil.
	Owned   [][]int32
	Items   any  // number of items to recommend; nil means the default
	Reasons bool // whether to include the Reasons output
	// Exclude lists items that must not be recommended. Candidates lists the only items that may be
	// recommended. Both are decoded JSON values, and nil means no restriction.
	Exclude, Candidates any
	// Unavailable holds the ids of more items to omit. A Ranker ignores it, and uses its catalogue.
	Unavailable []int32
	// Filter, if not nil, omits the items that fail it. Baseline requests the baseline's list. Both
	// need a Ranker.
	Filter   *catalogue.Filter
	Baseline bool
	// Adjust, if not nil, modifies the model's raw outputs before they are converted to a
	// prediction. It does not affect the Reasons output, which explains the prediction.
	Adjust func(outputs []float32)
	// OnlyNew omits the items that the row's customer already has, even if the model allows repeats.
	OnlyNew bool
	// Target says what an event recommender predicts; nil means TargetView. Rerank, if not nil,
	// lists a search engine's results, which are all returned whatever Items is. Both are decoded
	// JSON values.
	Target, Rerank any
	// Ranker, if not nil, computes a recommender's outputs in place of the model alone.
	Ranker Ranker
	// Generate returns the text for one row's features, and whether it was cut short. A model with a
	// text label needs it.
	Generate func(x []float32) (text string, cut bool, err error)
}

// EncodeItems converts item names to the form that Request.Exclude and Request.Candidates expect.
// It returns nil, meaning no list, for a nil slice.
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

// ErrRequest is wrapped by errors about an invalid request or one that exceeds a limit. All other
// errors from Release.Predict come from an external trainer.
var ErrRequest = errors.New("invalid prediction request")

// Predict returns the output tensors for a request and adds any warnings to w. It uses *logits as a
// scratch buffer and may grow it; the result does not alias the buffer.
func (r *Release) Predict(q Request, w *Warnings, logits *[]float32) ([]task.Tensor, error) {
	if err := q.checkLists(); err != nil {
		return nil, usererr.WithKind(err, ErrRequest)
	}
	m := r.model
	if m.Schema.Problem() == schemas.Texts {
		return r.generate(q, w)
	}
	rows, width := len(q.Features)/m.Network.Inputs(), m.Network.Outputs()
	if err := r.checkEventOptions(&q); err != nil {
		return nil, usererr.WithKind(err, ErrRequest)
	}
	requested, err := task.WithItems(r.task, q.Items)
	if err == nil && q.Reasons && rows > maxReasons {
		err = fmt.Errorf("output %s is requested for %d rows, but is limited to %d rows per request; "+
			"send fewer rows",
			Reasons, rows, maxReasons)
	}
	if err != nil {
		return nil, usererr.WithKind(err, ErrRequest)
	}
	var prediction []task.Tensor
	p, failure := r.runner.begin(r)
	if q.Ranker != nil {
		prediction, err = q.Ranker.Rank(q, r.rankedItems(q), w)
	} else {
		*logits = slices.Grow((*logits)[:0], rows*width)[:rows*width]
		prediction, err = r.answer(requested, p, q, w, *logits)
	}
	if err != nil {
		return nil, usererr.WithKind(err, ErrRequest)
	}
	if q.Reasons {
		prediction = append(prediction, task.ReasonsOfModel(p, m, q.Features))
	}
	if err := failure(); err != nil {
		return nil, err
	}
	return prediction, nil
}

// answer runs the model and converts its outputs to a prediction.
func (r *Release) answer(
	requested task.Task, p task.Predictor, q Request, w *Warnings, logits []float32,
) ([]task.Tensor, error) {
	filter, err := FilterOf(r.catalogue, q, w)
	if err != nil {
		return nil, err
	}
	p.Predict(q.Features, logits)
	if q.Adjust != nil {
		q.Adjust(logits)
	}
	if !q.OnlyNew {
		q.Owned = task.RuledOut(r.task, q.Owned)
	}
	task.LeaveOut(logits, q.Owned)
	filter.Exclude = append(filter.Exclude, q.Unavailable...)
	filter.Apply(logits, r.model.Network.Outputs())
	return requested.Answer(r.model.Thresholds, logits), nil
}

// Evaluate evaluates the release on the examples x with labels y, and returns the sums from which
// its task's metrics are computed.
func (r *Release) Evaluate(x, y []float32) model.Evaluation {
	return task.Evaluate(r.task, r.predictor, r.model.Network.Outputs(), x, y)
}
