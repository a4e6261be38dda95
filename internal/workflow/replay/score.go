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

// prediction is a model's prediction for one row: a probability, a value, a probability for each
// class, or a list of items.
type prediction struct {
	values  []float64
	classes []string
	items   []string // recommended items, best first
}

// topK is the number of items in a recommender's prediction.
const topK = 10

// isScoredOutput reports whether the named model output is the one that a replay scores.
func isScoredOutput(output string) bool {
	return output == "probability" || output == "probabilities" || output == "value" ||
		output == "items"
}

// rowScore holds the prediction and the label of one row.
type rowScore struct {
	predicted float64 // probability of true, or the predicted number
	label     float64 // the true label; a boolean label is stored as 1 or 0
	logLoss   float64 // log loss of the prediction; meaningful only for a boolean or category label
	// `rank` is the position of the true item among the recommended items, starting at 1. A
	// correctly predicted class has rank 1. A wrong class, or a true item that was not recommended,
	// has the rank given by the constant `missed`.
	rank int
}

// missed is the rank that marks a wrong prediction: the predicted class was wrong, or the true item
// was not among the recommended items.
const missed = topK + 1

// columns holds the fields of rowScores as parallel slices, as package eval expects.
type columns struct {
	predicted, labels, logLosses []float64
	ranks                        []int
}

// Metrics maps metric keys to values. A metric that cannot be computed from the rows is absent.
type Metrics map[string]float64

// metric defines a metric by its key, title and formula.
type metric struct {
	key, title string
	of         func(columns) float64
}

var (
	logLoss = metric{"log_loss", "log loss",
		func(c columns) float64 { return eval.Mean(c.logLosses) }}
	ratio = metric{eval.MeanRatioKey, eval.MeanRatioTitle,
		func(c columns) float64 { return eval.Mean(c.predicted) / eval.Mean(c.labels) }}

	// metricsByKind lists the metrics for each kind of label. The first is the main metric, which
	// the HTML report shows for each period.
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

// scorer scores predictions. It also computes the baseline from the labels seen so far: their mean,
// their class frequencies, or the most popular items.
type scorer struct {
	kind        schemas.Kind
	positive    string // the text of a true boolean label
	rows, sum   float64
	counts      map[string]float64 // occurrences of each class or item
	classes     []string           // the classes or items seen so far, the most frequent first
	calibration bool               // also report the ratio of mean prediction to mean label
	forecast    bool               // the baseline is the moving average of each series
	baskets     bool               // the model is a basket recommender
	repeats     bool               // the recommender may recommend items that a customer already has
}

func newScorer(s *schemas.Schema) (*scorer, error) {
	kind := s.LabelColumn().Kind
	if kind == schemas.ID && historyColumn(s) == nil {
		return nil, usererr.WithHint(fmt.Errorf("label %s contains ids, but the schema has no history "+
			"column for it", s.Label),
			"add a column of kind sequence, with of: "+s.Label+" and with by: set to the customer column")
	}
	own := &scorer{kind: kind, counts: map[string]float64{},
		forecast: schemas.IsForecast(s) && kind == schemas.Numeric}
	if kind == schemas.Boolean {
		own.positive = schemas.ToText(s.LabelColumn(), []float64{1})
	}
	return own, nil
}

// reported returns the metrics to report for this kind of label. If s.calibration is set, they
// include the ratio of the mean prediction to the mean label.
func (s *scorer) reported() []metric {
	if s.baskets {
		return basketMetrics
	}
	if s.calibration {
		return append(slices.Clip(metricsByKind[s.kind]), ratio)
	}
	return metricsByKind[s.kind]
}

// labelValue returns the value of a boolean or numeric label.
func (s *scorer) labelValue(label string) float64 {
	if s.kind == schemas.Boolean && label == s.positive {
		return 1
	}
	// Ignore the error. For a false label, ParseFloat fails and returns 0, which is the correct
	// value.
	x, _ := strconv.ParseFloat(label, 64)
	return x
}

// observe updates the baseline with newly arrived labels.
func (s *scorer) observe(labels []string) {
	for _, label := range labels {
		s.rows++
		if s.kind != schemas.Category && s.kind != schemas.ID {
			s.sum += s.labelValue(label)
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
		if s.forecast && !math.IsNaN(q.movingAverage()) {
			a.values[0] = q.movingAverage()
		}
	}
	return a
}

// excludes reports whether an item must not be recommended because the customer already has it.
func (s *scorer) excludes(q query, item string) bool {
	return s.kind == schemas.ID && !s.repeats && q.hasBought(item)
}

// minProbability is the lowest probability used to compute the log loss. Without this limit, a
// single row with a previously unseen class would have an infinite loss.
const minProbability = 1e-6

func (s *scorer) score(label string, a prediction) rowScore {
	// p is the probability that the model assigned to the true label.
	row, p := rowScore{rank: missed}, 0.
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
		row.predicted, row.label, p = a.values[0], s.labelValue(label), a.values[0]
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
