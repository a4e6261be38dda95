package training

import (
	"cmp"

	"choir.example/internal/basket"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// evaluateBaskets evaluates a basket recommender as this node would serve it, on the node's newest
// baskets. If `reviewed` is true, it also adds the loss of each basket to r.
func (w *Trainer) evaluateBaskets(
	t *choirv1.Task, m *model.Model, reviewed bool, r *reviewer,
) (model.Evaluation, error) {
	purchases, err := w.rows.Purchases(m.Schema)
	if err != nil {
		return model.Evaluation{}, err
	}
	served := predictor.NewRecommender(m, purchases, *cmp.Or(w.Personalise, &t.Job.Personalise))
	served.Pause = w.Pause
	outcomes := served.Validate()
	outcomes = outcomes[max(len(outcomes)-w.rows.MaxEvaluated(), 0):]
	if reviewed {
		// All losses go to one age band, so that no run is planned on recent rows only. The mixture
		// follows drift by its own decay.
		var ages [review.Bands]eval.Sample
		var losses []float32
		for _, o := range outcomes {
			ages[review.Bands-1].Add(o.Loss())
			losses = append(losses, float32(o.Loss()))
		}
		r.add(t, ages, losses, basket.MinEffect())
	}
	return basket.Sum(outcomes), nil
}
