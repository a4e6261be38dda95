package scorecard

import (
	"context"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/kernel"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/model/task"
)

// Personalise trains the personal model that a node with the given rows would serve. It returns nil
// if nodes do not personalise such a model.
func Personalise(
	ctx context.Context, m *model.Model, p task.Predictor, train, validation []schemas.Row,
) (*personal.Model, error) {
	if !personal.SupportsModel(m) || len(train) == 0 {
		return nil, nil
	}
	return personal.Adapt(ctx, m, p, train, validation)
}

// Shared returns the predictor of a model without personalisation.
func Shared(p task.Predictor) Predictor { return Served(p, nil) }

// Served returns the predictor of a node with the given personal model, which may be nil.
func Served(p task.Predictor, own *personal.Model) Predictor {
	return personalised(p, own, (*personal.Model).Adjust)
}

// CrossValidated is Served for the validation rows on which the personal model was selected.
func CrossValidated(p task.Predictor, own *personal.Model) Predictor {
	return personalised(p, own, (*personal.Model).AdjustCrossValidated)
}

func personalised(
	p task.Predictor, own *personal.Model, adjust func(*personal.Model, []schemas.Row, []float32),
) Predictor {
	return func(b Batch, x, outputs []float32) {
		p.Predict(x, outputs)
		if own != nil {
			adjust(own, b.Rows, outputs)
		}
	}
}

// Offset is a shared model's mean error on one node. Results of a personal model must not leave the
// node, so such a node reports those of the shared model without its offset. The offset comes from
// the node's training rows: on the scored rows, it would also hide drift.
type Offset struct {
	scorer    Scorer
	known     *Known
	predicted []float64 // the sum of the predicted values, or of each class's probabilities
}

// NewOffset returns an offset of zero. The label must be a boolean, a category or a number.
func (s Scorer) NewOffset() *Offset {
	return &Offset{s, NewKnown(s.Stats.Schema()), make([]float64, s.Outputs)}
}

// Add adds the shared model's errors on some training rows.
func (o *Offset) Add(rows []schemas.Row, shared Predictor) {
	s := o.scorer
	kind, shares := s.kind(), make([]float32, s.Outputs)
	o.known.Add(rows)
	s.predict(Batch{Rows: rows}, []Predictor{shared}, func(_, _ int, outputs, _ []float32) {
		for row := range slices.Chunk(outputs, s.Outputs) {
			switch kind {
			case schemas.Numeric:
				o.predicted[0] += s.Stats.Value(row[0])
			case schemas.Boolean:
				o.predicted[0] += model.Probability(row[0])
			default:
				kernel.Softmax(shares, row)
				for class, share := range shares {
					o.predicted[class] += float64(share)
				}
			}
		}
	})
}

// Remove returns the shared predictor with its outputs shifted by the difference between the mean
// label and the mean prediction. For classes and long-tailed numbers, that shift acts as a factor.
func (o *Offset) Remove(shared Predictor) Predictor {
	return shifted(shared, o.meanOutputs(), o.scorer.constantOutputs(o.known.labels))
}

// Mean returns the shared model's mean answer.
func (o *Offset) Mean() []float64 { return o.scorer.Answer(o.meanOutputs()) }

func (o *Offset) meanOutputs() []float32 {
	mean := o.known.labels
	if !math.IsNaN(o.predicted[0]) {
		mean.Sum, mean.Counts = o.predicted[0], o.predicted
		if o.scorer.kind() == schemas.Boolean {
			mean.Counts = []float64{mean.Rows - mean.Sum, mean.Sum}
		}
	}
	return o.scorer.constantOutputs(mean)
}

func shifted(shared Predictor, from, to []float32) Predictor {
	return func(b Batch, x, outputs []float32) {
		shared(b, x, outputs)
		for i := range outputs {
			outputs[i] += to[i%len(to)] - from[i%len(to)]
		}
	}
}
