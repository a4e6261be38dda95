package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/usererr"
)

// prediction is what a model says about one row: a probability, a value, a probability for each of
// some classes, or items.
type prediction struct {
	values  []float64
	classes []string
	items   []string // the best first
}

// topK is the number of items in a recommender's prediction.
const topK = 10

// isScoredOutput reports whether a model output is the one that is scored.
func isScoredOutput(output string) bool {
	return output == "probability" || output == "probabilities" || output == "value" ||
		output == "items"
}

// rowScore is a prediction beside its label.
type rowScore struct {
	predicted float64 // the probability of yes, or the number
	label     float64 // 1 for yes, 0 for no, or the number
	logLoss   float64 // only for a boolean or a class
	rank      int     // of the true item; for a class, 1 or missed
}

// missed is the rank of a class that was not predicted, or of an item that was not offered.
const missed = topK + 1

// columns holds the fields of row scores, as package eval takes them.
type columns struct {
	predicted, labels, logLosses []float64
	ranks                        []int
}

// Metrics has the metrics of some predictions by their keys. One that the rows do not give is
// absent.
type Metrics map[string]float64

// metric has the key, title and formula of a metric.
type metric struct {
	key, title string
	of         func(columns) float64
}

var (
	logLoss = metric{"log_loss", "log loss",
		func(c columns) float64 { return eval.Mean(c.logLosses) }}
	ratio = metric{eval.MeanRatioKey, eval.MeanRatioTitle,
		func(c columns) float64 { return eval.Mean(c.predicted) / eval.Mean(c.labels) }}

	// metricsByKind has the metrics for each kind of label. The page lists the first by period.
	metricsByKind = map[schemas.Kind][]metric{
		schemas.Boolean:  {logLoss, {"auc", "AUC", ofValues(eval.AUC)}},
		schemas.Category: {logLoss, {"accuracy", "accuracy", ofRanks(eval.HitRate, 1)}},
		schemas.Numeric: {{"rmse", "RMSE", ofValues(eval.RMSE)},
			{"mae", "MAE", ofValues(eval.MAE)}},
		schemas.ID: {{"hr@10", "HR@10", ofRanks(eval.HitRate, topK)},
			{"ndcg@10", "NDCG@10", ofRanks(eval.NDCG, topK)}},
	}
)

func ofValues(f func(predicted, labels []float64) float64) func(columns) float64 {
	return func(c columns) float64 { return f(c.predicted, c.labels) }
}

func ofRanks(f func(ranks []int, k int) float64, k int) func(columns) float64 {
	return func(c columns) float64 { return f(c.ranks, k) }
}

// scorer scores predictions. It also gives the baseline: the mean of the labels that have arrived,
// the shares of their classes, or the most popular items.
type scorer struct {
	kind        schemas.Kind
	rows, sum   float64
	counts      map[string]float64 // of classes or items
	classes     []string           // the keys of counts, the most frequent first
	calibration bool               // the metrics include the mea prediction over the mean label
	repeats     bool               // a recommender also offers what a customer has
}

func newScorer(s *schemas.Schema) (*scorer, error) {
	kind := s.LabelColumn().Kind
	if kind == schemas.ID && historyColumn(s) == nil {
		return nil, usererr.WithHint(fmt.Errorf("label %s holds ids, and has no history", s.Label),
			"add a column of kind sequence, with of: "+s.Label+" and by: the column of its owner")
	}
	return &scorer{kind: kind, counts: map[string]float64{}}, nil
}

// reported returns the metrics of the label, and the calibration if it is wanted.
func (s *scorer) reported() []metric {
	if s.calibration {
		return append(slices.Clip(metricsByKind[s.kind]), ratio)
	}
	return metricsByKind[s.kind]
}

// labelValue returns the value of a boolean or numeric label.
func labelValue(label string) float64 {
	if label == "TRUE" {
		return 1
	}
	x, _ := strconv.ParseFloat(label, 64) // 0 for FALSE
	return x
}

// observe takes labels that have arrived.
func (s *scorer) observe(labels []string) {
	for _, label := range labels {
		s.rows++
		if s.kind != schemas.Category && s.kind != schemas.ID {
			s.sum += labelValue(label)
			continue
		}
		if s.counts[label] == 0 {
			s.classes = append(s.classes, label)
		}
		s.counts[label]++
	}
	slices.SortStableFunc(s.classes,
		func(a, b string) int { return cmp.Compare(s.counts[b], s.counts[a]) })
}

func (s *scorer) baseline(q query) (a prediction) {
	switch s.kind {
	case schemas.Category:
		a.classes = s.classes
		for _, class := range s.classes {
			a.values = append(a.values, s.counts[class]/s.rows)
		}
	case schemas.ID:
		for i := 0; i < len(s.classes) && len(a.items) < topK; i++ {
			if !s.excludes(q, s.classes[i]) {
				a.items = append(a.items, s.classes[i])
			}
		}
	default:
		a.values = []float64{s.sum / s.rows}
	}
	return a
}

// excludes reports whether a recommender may not offer an item, because the customer has it.
func (s *scorer) excludes(q query, item string) bool {
	return s.kind == schemas.ID && !s.repeats && q.hasBought(item)
}

// minProbability bounds the log loss of one row, such as one of a new class.
const minProbability = 1e-6

func (s *scorer) score(label string, a prediction) rowScore {
	row, p := rowScore{rank: missed}, 0. // p is the probability of the label
	switch s.kind {
	case schemas.ID:
		if at := slices.Index(a.items, label); at >= 0 {
			row.rank = at + 1
		}
	case schemas.Category:
		if at := slices.Index(a.classes, label); at >= 0 {
			p = a.values[at]
			if at == slices.Index(a.values, slices.Max(a.values)) {
				row.rank = 1
			}
		}
	default:
		row.predicted, row.label, p = a.values[0], labelValue(label), a.values[0]
		if row.label != 1 {
			p = 1 - p
		}
	}
	row.logLoss = eval.ClippedLogLoss(p, minProbability)
	return row
}

func (s *scorer) metrics(scores []rowScore) Metrics {
	var c columns
	for _, row := range scores {
		c.predicted, c.labels = append(c.predicted, row.predicted), append(c.labels, row.label)
		c.logLosses, c.ranks = append(c.logLosses, row.logLoss), append(c.ranks, row.rank)
	}
	all := Metrics{}
	for _, f := range s.reported() {
		if x := f.of(c); !math.IsNaN(x) && !math.IsInf(x, 0) {
			all[f.key] = x
		}
	}
	return all
}
