package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// folds is the number of parts into which a Sheet divides its rows to estimate standard errors.
const folds = 32

// Sheet scores models and baselines on a stream of one node's rows. It keeps no scores of rows.
type Sheet struct {
	scorer    Scorer
	baselines []Predictor
	clusters  *schemas.GroupCounter
	// sums has one element for each baseline, and then for each model. A cluster has one fold.
	sums   [][folds]model.Evaluation
	used   int // number of folds that have rows
	misses int64
}

// NewSheet returns an empty sheet for a node that knows the given labels.
func (s Scorer) NewSheet(k *Known) *Sheet { return s.newSheet(s.Baselines(k)) }

func (s Scorer) newSheet(baselines []Predictor) *Sheet {
	return &Sheet{scorer: s, baselines: baselines,
		clusters: schemas.NewClusterCounter(s.Stats.Schema())}
}

// Add scores a batch. Every call must pass the same models.
func (h *Sheet) Add(b Batch, models ...Predictor) {
	clusters := make([]int, len(b.Rows))
	for i, row := range b.Rows {
		clusters[i] = h.clusters.Add(row)
	}
	h.AddClustered(b, clusters, models...)
}

// AddClustered is Add for rows without a group or a time. The caller numbers their clusters from 0.
func (h *Sheet) AddClustered(b Batch, clusters []int, models ...Predictor) {
	all := slices.Concat(h.baselines, models)
	if h.sums == nil {
		h.sums = make([][folds]model.Evaluation, len(all))
	}
	for _, cluster := range clusters {
		h.used = max(h.used, min(cluster+1, folds))
	}
	var some, labels []float32
	width := h.scorer.Outputs
	h.scorer.predict(b, all, func(k, at int, outputs, y []float32) {
		for fold := range folds {
			some, labels = some[:0], labels[:0]
			for i := range y {
				if clusters[at+i]%folds == fold {
					some, labels = append(some, outputs[i*width:][:width]...), append(labels, y[i])
				}
			}
			if len(labels) > 0 {
				h.sums[k][fold].Add(h.scorer.Task.Measure(some, labels))
			}
		}
	})
}

// AddMisses adds n rows that all models and baselines get wrong; see the function AddMisses.
func (h *Sheet) AddMisses(n int64) { h.misses += n }

// Evaluation returns the sums of the i-th model.
func (h *Sheet) Evaluation(i int) model.Evaluation {
	if h.sums == nil {
		return model.Evaluation{}
	}
	return h.without(len(h.baselines)+i, folds)
}

// without returns the sums of predictor k, except those of one fold.
func (h *Sheet) without(k, fold int) (e model.Evaluation) {
	for i, one := range h.sums[k] {
		if i != fold {
			e.Add(one)
		}
	}
	AddMisses(h.scorer.kind(), &e, h.misses)
	return e
}

// values returns the metrics of predictor k without each fold, and last with all folds.
func (h *Sheet) values(k int) (all []Pair) {
	for fold := range h.used + 1 {
		var p Pair
		metrics := Combine(h.scorer.Task, Scores{Sums: h.without(k, fold)})
		for i, f := range CardFigures(h.scorer.kind()) {
			p[i] = additive(f, metrics.Value(f.Key))
		}
		all = append(all, p)
	}
	return all
}

// Card compares the i-th model with the baselines. Its weight is the number of rows, or 0 if the
// metrics are undefined, as for an AUC of one class.
func (h *Sheet) Card(i int) Card {
	c := Card{Rows: h.Evaluation(i).Examples}
	if c.Rows == 0 {
		return c
	}
	own := h.values(len(h.baselines) + i)
	last := len(own) - 1
	if math.IsNaN(own[last][0] + own[last][1]) {
		return c
	}
	c.Weight, c.Folds, c.Model = 1, int64(last), own[last]
	for k := range h.baselines {
		other := h.values(k)
		c.Baselines = append(c.Baselines, other[last])
		c.Variances = append(c.Variances, Pair{jackknife(own, other, 0), jackknife(own, other, 1)})
	}
	return c.WithWeight(float64(c.Rows))
}

// jackknife estimates the variance of the difference in one metric between two results of
// Sheet.values (Kott 2001, "The delete-a-group jackknife"). If the metric depends on a single fold,
// it returns the squared difference, which is unbiased if the two predictors are equally good.
func jackknife(a, b []Pair, metric int) float64 {
	n := len(a) - 1
	whole, squares := a[n][metric]-b[n][metric], 0.0
	for i := range n {
		change := a[i][metric] - b[i][metric] - whole
		squares += change * change
	}
	if math.IsNaN(squares) {
		return whole * whole
	}
	return squares * float64(n-1) / float64(n)
}
