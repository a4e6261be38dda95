package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/meanratio"
	"choir.example/internal/usererr"
)

// prediction is what a model says about one row: a probability, a value, a probability for each of
// some classes, or items.
type prediction struct {
	values  []float64
	classes []string
	items   []string // the best first
}

// topK is the number of items in a recommender's answer.
const topK = 10

// isScoredOutput reports whether an output of a prediction has its answer.
func isScoredOutput(output string) bool {
	return output == "probability" || output == "probabilities" || output == "value" ||
		output == "items"
}

// rowScore is an answer beside the truth.
type rowScore struct {
	loss      float64 // log loss, or the squared error of a number
	predicted float64 // the probability of yes, or the number
	label     float64 // 1 for yes, 0 for no, or the number
	correct   bool    // the label is yes, the likeliest class, or among the items
	gain      float64 // 1/log2(1+rank) if the label is among the items
}

// Metrics has the figures of some answers by their keys. One that the rows do not give is absent.
type Metrics map[string]float64

// metric is a kind of figure.
type metric struct {
	key, title string
	of         func([]rowScore) float64
}

var (
	logLoss = metric{"log_loss", "log loss", meanLoss}
	rmse    = metric{"rmse", "RMSE", func(m []rowScore) float64 { return math.Sqrt(meanLoss(m)) }}
	ratio   = metric{meanratio.Key, meanratio.Title, meanRatio}

	// metricsByKind has the figures for each kind of label. The page lists the first by period.
	metricsByKind = map[schemas.Kind][]metric{
		schemas.Boolean:  {logLoss, {"auc", "AUC", auc}},
		schemas.Category: {logLoss, {"accuracy", "accuracy", accuracy}},
		schemas.Numeric:  {rmse, {"mae", "MAE", meanAbsoluteError}},
		schemas.ID:       {{"hr@10", "HR@10", accuracy}, {"ndcg@10", "NDCG@10", meanGain}},
	}
)

// scorer marks answers. It also gives the trivial one: the mean of the labels that have arrived,
// the shares of their classes, or the most popular items.
type scorer struct {
	kind        schemas.Kind
	rows, sum   float64
	counts      map[string]float64 // of classes or items
	classes     []string           // the keys of counts, the most frequent first
	calibration bool               // the figures include the mean answer over the mean label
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

// reported returns the kinds of figures.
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
	if s.kind == schemas.ID {
		if at := slices.Index(a.items, label); at >= 0 {
			return rowScore{correct: true, gain: 1 / math.Log2(float64(at+2))}
		}
		return rowScore{}
	}
	m, p := rowScore{predicted: a.values[0], label: labelValue(label)}, 0.
	switch s.kind {
	case schemas.Numeric:
		miss := m.predicted - m.label
		m.loss = miss * miss
		return m
	case schemas.Boolean:
		m.correct, p = m.label == 1, m.predicted
		if !m.correct {
			p = 1 - p
		}
	default:
		if at := slices.Index(a.classes, label); at >= 0 {
			m.correct, p = at == slices.Index(a.values, slices.Max(a.values)), a.values[at]
		}
	}
	m.loss = -math.Log(max(p, minProbability))
	return m
}

func (s *scorer) metrics(scores []rowScore) Metrics {
	all := Metrics{}
	for _, f := range s.reported() {
		if x := f.of(scores); !math.IsNaN(x) && !math.IsInf(x, 0) {
			all[f.key] = x
		}
	}
	return all
}

func mean(scores []rowScore, of func(rowScore) float64) (sum float64) {
	for _, m := range scores {
		sum += of(m)
	}
	return sum / float64(len(scores))
}

func meanLoss(scores []rowScore) float64 {
	return mean(scores, func(m rowScore) float64 { return m.loss })
}

func meanGain(scores []rowScore) float64 {
	return mean(scores, func(m rowScore) float64 { return m.gain })
}

func meanAbsoluteError(scores []rowScore) float64 {
	return mean(scores, func(m rowScore) float64 { return math.Sqrt(m.loss) })
}

func meanRatio(scores []rowScore) float64 {
	return mean(scores, func(m rowScore) float64 { return m.predicted }) /
		mean(scores, func(m rowScore) float64 { return m.label })
}

func accuracy(scores []rowScore) float64 { return float64(countCorrect(scores)) / float64(len(scores)) }

func countCorrect(scores []rowScore) (n int) {
	for _, m := range scores {
		if m.correct {
			n++
		}
	}
	return n
}

// auc is the chance that a yes has a higher probability than a no. Ties count half.
func auc(scores []rowScore) float64 {
	scores = slices.SortedFunc(slices.Values(scores),
		func(a, b rowScore) int { return cmp.Compare(a.predicted, b.predicted) })
	var pairs, yeses, noes float64
	for len(scores) > 0 {
		tied := 1
		for tied < len(scores) && scores[tied].predicted == scores[0].predicted {
			tied++
		}
		yes := float64(countCorrect(scores[:tied]))
		no := float64(tied) - yes
		pairs += yes * (noes + no/2)
		yeses, noes, scores = yeses+yes, noes+no, scores[tied:]
	}
	return pairs / (yeses * noes)
}
