package demo

import (
	"time"

	"choir.example/internal/basket"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
)

// A basket recommender predicts from a node's purchase log instead of feature vectors, so this file
// evaluates it with a copy of each node's log.

// splitByDate holds out the purchases from November 2011 on. Nodes validate on the newest of the
// others.
func splitByDate(s *schemas.Schema, rows []schemas.Row, _ uint64) (p datasets.Parts) {
	cutoff := time.Date(2011, time.November, 1, 0, 0, 0, 0, time.UTC)
	at, _ := s.Place("order")
	for _, row := range rows {
		if schemas.StoredTime(row[at]).Before(cutoff) {
			p.Train = append(p.Train, row)
		} else {
			p.Held = append(p.Held, row)
		}
	}
	return p
}

// outcomes holds a recommender's results on the baskets of all nodes.
type outcomes struct{ validation, held []basket.Outcome }

// evaluateLogs evaluates a recommender for each part.
func (d *demo) evaluateLogs(
	parts []datasets.Parts, recommender func(*basket.Log) *basket.Recommender,
) (o outcomes) {
	for _, p := range parts {
		r := recommender(d.logOf(p.Train))
		o.validation = append(o.validation, r.Validate()...)
		o.held = append(o.held, scorecard.ScoreBaskets(func() {
			for _, row := range p.Held {
				r.Log.Add(d.schema, row, basket.Test)
			}
		}, r)[0]...)
	}
	return o
}

func (d *demo) logOf(rows []schemas.Row) *basket.Log {
	log := basket.NewLog(d.schema)
	for _, row := range rows {
		log.Add(d.schema, row, basket.Train)
	}
	return log
}

func (d *demo) basketMetrics(key, name string, o outcomes) Training {
	return Training{Key: key, Name: name,
		Held:       knownMetrics(scorecard.CombineBaskets(o.held), d.description.metrics),
		Validation: summedMetrics(scorecard.PurchaseLog.Task(), basket.Sum(o.validation))}
}

// basketBaselines returns the metrics of the local and pooled models, and of the baselines.
func (d *demo) basketBaselines() []Training {
	fit := func(l *basket.Log) *basket.Recommender { return scorecard.LocalRecommender(l, true) }
	local := d.evaluateLogs(d.parts, fit)
	pooled := d.evaluateLogs([]datasets.Parts{poolRows(d.parts)}, fit)
	all := []Training{d.basketMetrics("local_mean", d.result.Alone(), local),
		d.basketMetrics("central", pooledName, pooled)}
	for _, b := range scorecard.BasketBaselines() {
		all = append(all, d.basketMetrics(b.Key, "baseline: "+b.Name, outcomes{held: b.Of(local.held)}))
	}
	return all
}

// measureBaskets evaluates a release as the nodes serve it, and returns the prediction to time.
func (d *demo) measureBaskets(m *model.Model) (Training, timedCall) {
	served := func(l *basket.Log) *basket.Recommender {
		return predictor.NewRecommender(m, l, d.spec.Personalise)
	}
	rows := d.parts[0].Train
	r := served(d.logOf(rows))
	customer, _ := d.schema.Place("customer")
	return d.basketMetrics("", "", d.evaluateLogs(d.parts, served)), func(i int) {
		r.Recommend(basket.Query{Customer: rows[i%len(rows)][customer], K: basket.TopK})
	}
}
