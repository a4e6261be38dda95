package central

import (
	"encoding/json"
	"errors"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/recommend"
	"choir.example/model/task"
)

// Metric is one of the figures of a part.
type Metric struct {
	Name  string
	Value float64
}

// Metrics are the figures of a part, in the order of the table.
type Metrics []Metric

// MarshalJSON writes an object with the names as keys.
func (m Metrics) MarshalJSON() ([]byte, error) {
	object := map[string]float64{}
	for _, x := range m {
		object[x.Name] = x.Value
	}
	return json.Marshal(object)
}

// ByChance reports whether the model is no better than guessing by class frequency.
func (s *Set) ByChance(done *Result) bool {
	of, m := &s.Test, done.Test
	if of.Len() == 0 {
		of, m = &s.Validation, done.Validation
	}
	if of.Seen != nil || s.loss != "logistic" && s.loss != "softmax" {
		return false
	}
	figures, auc := map[string]float64{}, (*float64)(nil)
	for _, x := range m {
		figures[x.Name] = x.Value
		if x.Name == "auc" {
			auc = &x.Value
		}
	}
	return !model.ChanceOf(of.Y, of.Classes).Beaten(figures["accuracy"], figures["log_loss"], auc)
}

// WorseThanMean reports whether a model of a number has an R² below 0. Like ByChance it goes by the
// test part, if there is one.
func (r *Result) WorseThanMean() bool {
	m := r.Test
	if len(m) == 0 {
		m = r.Validation
	}
	return slices.ContainsFunc(m, func(x Metric) bool { return x.Name == "r2" && x.Value < 0 })
}

// measure computes the figures of a part: ranking, numbers with a squared error, or what the
// label's task says.
func (s *Set) measure(p *model.Predictor, of *recommend.Queries) (out Metrics, err error) {
	if of.Seen != nil {
		return s.ranking(p, of)
	}
	if s.Schema != nil && s.Schema.LabelColumn().Kind == schemas.ID {
		m := &model.Model{Network: s.network, Schema: s.Schema, Statistics: s.Statistics}
		if asked, err := task.OfModel(m); err == nil { // otherwise there is no history
			e := task.Evaluate(asked, p, of.Classes, of.X, of.Y)
			for _, v := range task.Known(asked, &e) {
				out = append(out, Metric{v.Key, v.Value})
			}
			return out, nil
		}
	}
	outputs := make([]float32, len(of.Y)*of.Classes)
	p.Predict(of.X, outputs)
	asked := task.ForClasses(of.Classes)
	if s.Schema != nil && s.Schema.LabelColumn().Kind == schemas.Numeric {
		if asked, err = task.For(s.Schema, s.Statistics); err != nil {
			return nil, err
		}
	} else if s.loss == "squared" {
		return numbers(outputs, of)
	}
	values, err := asked.Score(outputs, of.Y)
	logits := s.loss == "logistic" || s.loss == "softmax"
	for _, v := range values {
		if logits || !v.OfProbabilities {
			out = append(out, Metric{v.Key, v.Value})
		}
	}
	return out, err
}

// numbers has the figures of predicted numbers. Those for a yes-or-no label have an AUC.
func numbers(outputs []float32, of *recommend.Queries) (out Metrics, err error) {
	if of.Classes <= 2 {
		if auc, err := model.AUC(model.Scores(outputs, of.Classes), of.Y); err == nil {
			out = append(out, Metric{"auc", auc})
		} else if !errors.Is(err, model.ErrOneClass) {
			return nil, err
		}
	}
	rmse, err := model.RMSE(outputs, of.Y)
	mae, again := model.MAE(outputs, of.Y)
	return append(out, Metric{"rmse", rmse}, Metric{"mae", mae}), errors.Join(err, again)
}

// ranking has the figures of what each user got next, among all items that the user does not have.
func (s *Set) ranking(p *model.Predictor, of *recommend.Queries) (Metrics, error) {
	ranks, err := s.scorer.Ranks(p, of)
	if err != nil {
		return nil, err
	}
	hit, err := model.HitRate(ranks, 10)
	gain, again := model.NDCG(ranks, 10)
	return Metrics{{"hr@10", hit}, {"ndcg@10", gain}}, errors.Join(err, again)
}
