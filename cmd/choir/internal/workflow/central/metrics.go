package central

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/recommend"
	"choir.example/model/task"
)

// Metric is one named value of an evaluation.
type Metric struct {
	Name  string
	Value float64
}

// Metrics holds the metrics of one evaluation, in display order.
type Metrics []Metric

// MarshalJSON encodes the metrics as an object keyed by metric name.
func (m Metrics) MarshalJSON() ([]byte, error) {
	object := map[string]float64{}
	for _, x := range m {
		object[x.Name] = x.Value
	}
	return json.Marshal(object)
}

// WorseThanMean reports whether a regression model has an R² below 0. It uses the test set if there
// is one, and otherwise the validation set.
func (r *Result) WorseThanMean() bool {
	m := r.Test
	if len(m) == 0 {
		m = r.Validation
	}
	return slices.ContainsFunc(m, func(x Metric) bool { return x.Name == "r2" && x.Value < 0 })
}

// evaluator computes the metrics of a network on a data set.
type evaluator struct {
	*Dataset
	network *model.Network
	loss    string // name of the loss, which determines what the outputs mean
}

func (e *evaluator) task() (task.Task, error) {
	m := &model.Model{Network: e.network, Schema: e.Schema, Statistics: e.Statistics}
	return task.OfModel(m)
}

// predictor returns a predictor that shares params, so it sees later changes to them.
func (e *evaluator) predictor(params []float32) *model.Predictor {
	if e.ranker != nil {
		return e.ranker.Predictor(params)
	}
	return model.NewPredictor(e.network, params)
}

// addMetrics adds the metrics of the validation and test sets to a result.
func (e *evaluator) addMetrics(p *model.Predictor, r *Result) (err error) {
	if r.Validation, err = e.evaluate(p, &e.Validation); err != nil {
		return fmt.Errorf("evaluate on the validation split: %w", err)
	}
	if e.Test.Len() > 0 {
		if r.Test, err = e.evaluate(p, &e.Test); err != nil {
			return fmt.Errorf("evaluate on the test split: %w", err)
		}
	}
	return nil
}

// atChance reports whether a classifier is no better than guessing by class frequency.
func (e *evaluator) atChance(r *Result) bool {
	set, m := &e.Test, r.Test
	if set.Len() == 0 {
		set, m = &e.Validation, r.Validation
	}
	if set.Seen != nil || e.loss != "logistic" && e.loss != "softmax" {
		return false
	}
	byName, auc := map[string]float64{}, (*float64)(nil)
	for _, x := range m {
		byName[x.Name] = x.Value
		if x.Name == "auc" {
			auc = &x.Value
		}
	}
	chance := eval.ChanceOf(set.Y, set.Classes)
	return !chance.Beaten(byName["accuracy"], byName["log_loss"], auc)
}

// evaluate computes the metrics that suit the data: ranking metrics, regression metrics, or the
// metrics of the label's task.
func (e *evaluator) evaluate(p *model.Predictor, set *recommend.Queries) (out Metrics, err error) {
	if set.Seen != nil {
		return e.rankingMetrics(p, set)
	}
	if e.Schema != nil && e.Schema.LabelColumn().Kind == schemas.ID {
		// The model predicts an id. The metrics for that task need a history column in the schema.
		// If there is none, e.task returns an error and the general metrics below are used.
		if t, err := e.task(); err == nil {
			sums := task.Evaluate(t, p, set.Classes, set.X, set.Y)
			for _, v := range task.Known(t, &sums) {
				out = append(out, Metric{v.Key, v.Value})
			}
			return out, nil
		}
	}
	outputs := make([]float32, len(set.Y)*set.Classes)
	p.Predict(set.X, outputs)
	t := task.ForClasses(set.Classes)
	if e.Schema != nil && e.Schema.LabelColumn().Kind == schemas.Numeric {
		if t, err = task.For(e.Schema, e.Statistics); err != nil {
			return nil, err
		}
	} else if e.loss == "squared" {
		return regressionMetrics(outputs, set)
	}
	values, err := t.Score(outputs, set.Y)
	logits := e.loss == "logistic" || e.loss == "softmax"
	for _, v := range values {
		if logits || !v.OfProbabilities {
			out = append(out, Metric{v.Key, v.Value})
		}
	}
	return out, err
}

// regressionMetrics evaluates a model with a squared loss. A binary label also gets an AUC.
func regressionMetrics(outputs []float32, set *recommend.Queries) (out Metrics, err error) {
	if set.Classes <= 2 {
		if auc, err := model.AUC(eval.Scores(outputs, set.Classes), set.Y); err == nil {
			out = append(out, Metric{"auc", auc})
		} else if !errors.Is(err, model.ErrOneClass) {
			return nil, err
		}
	}
	rmse, err := model.RMSE(outputs, set.Y)
	mae, err2 := model.MAE(outputs, set.Y)
	return append(out, Metric{"rmse", rmse}, Metric{"mae", mae}), errors.Join(err, err2)
}

// rankingMetrics ranks each user's next item among all items that are not in the user's history,
// and returns HR@10 and NDCG@10.
func (e *evaluator) rankingMetrics(p *model.Predictor, set *recommend.Queries) (Metrics, error) {
	ranks, err := e.ranker.Ranks(p, set)
	if err != nil {
		return nil, err
	}
	hit, err := model.HitRate(ranks, 10)
	gain, err2 := model.NDCG(ranks, 10)
	return Metrics{{"hr@10", hit}, {"ndcg@10", gain}}, errors.Join(err, err2)
}
