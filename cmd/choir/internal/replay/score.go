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

// answer is what a model says about one row: a probability, a value, a probability for each of
// some classes, or items.
type answer struct {
	numbers []float64
	classes []string
	items   []string // the best first
}

// offered is the number of items in a recommender's answer.
const offered = 10

// isScored reports whether an output of a prediction has its answer.
func isScored(output string) bool {
	return output == "probability" || output == "probabilities" || output == "value" ||
		output == "items"
}

// mark is an answer beside the truth.
type mark struct {
	loss  float64 // log loss, or the squared error of a number
	said  float64 // the probability of yes, or the number
	label float64 // 1 for yes, 0 for no, or the number
	right bool    // the label is yes, the likeliest class, or among the items
	gain  float64 // 1/log2(1+rank) if the label is among the items
}

// Figures has the figures of some answers by their keys. One that the rows do not give is absent.
type Figures map[string]float64

// figure is a kind of figure.
type figure struct {
	key, title string
	of         func([]mark) float64
}

var (
	logLoss = figure{"log_loss", "log loss", meanLoss}
	rmse    = figure{"rmse", "RMSE", func(m []mark) float64 { return math.Sqrt(meanLoss(m)) }}
	ratio   = figure{meanratio.Key, meanratio.Title, meanRatio}

	// figures has the figures for each kind of label. The page lists the first by period.
	figures = map[schemas.Kind][]figure{
		schemas.Boolean:  {logLoss, {"auc", "AUC", auc}},
		schemas.Category: {logLoss, {"accuracy", "accuracy", accuracy}},
		schemas.Numeric:  {rmse, {"mae", "MAE", meanError}},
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
	if kind == schemas.ID && historyOf(s) == nil {
		return nil, usererr.WithHint(fmt.Errorf("label %s holds ids, and has no history", s.Label),
			"add a column of kind sequence, with of: "+s.Label+" and by: the column of its owner")
	}
	return &scorer{kind: kind, counts: map[string]float64{}}, nil
}

// shown returns the kinds of figures.
func (s *scorer) shown() []figure {
	if s.calibration {
		return append(slices.Clip(figures[s.kind]), ratio)
	}
	return figures[s.kind]
}

// number returns the value of a boolean or numeric label.
func number(label string) float64 {
	if label == "TRUE" {
		return 1
	}
	x, _ := strconv.ParseFloat(label, 64) // 0 for FALSE
	return x
}

// learn takes labels that have arrived.
func (s *scorer) learn(labels []string) {
	for _, label := range labels {
		s.rows++
		if s.kind != schemas.Category && s.kind != schemas.ID {
			s.sum += number(label)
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

func (s *scorer) trivial(q question) (a answer) {
	switch s.kind {
	case schemas.Category:
		a.classes = s.classes
		for _, class := range s.classes {
			a.numbers = append(a.numbers, s.counts[class]/s.rows)
		}
	case schemas.ID:
		for i := 0; i < len(s.classes) && len(a.items) < offered; i++ {
			if !s.rulesOut(q, s.classes[i]) {
				a.items = append(a.items, s.classes[i])
			}
		}
	default:
		a.numbers = []float64{s.sum / s.rows}
	}
	return a
}

// rulesOut reports whether a recommender may not offer an item, because the customer has it.
func (s *scorer) rulesOut(q question, item string) bool {
	return s.kind == schemas.ID && !s.repeats && q.has(item)
}

// leastProbability bounds the log loss of one row, such as one of a new class.
const leastProbability = 1e-6

func (s *scorer) mark(label string, a answer) mark {
	if s.kind == schemas.ID {
		if at := slices.Index(a.items, label); at >= 0 {
			return mark{right: true, gain: 1 / math.Log2(float64(at+2))}
		}
		return mark{}
	}
	m, p := mark{said: a.numbers[0], label: number(label)}, 0.
	switch s.kind {
	case schemas.Numeric:
		miss := m.said - m.label
		m.loss = miss * miss
		return m
	case schemas.Boolean:
		m.right, p = m.label == 1, m.said
		if !m.right {
			p = 1 - p
		}
	default:
		if at := slices.Index(a.classes, label); at >= 0 {
			m.right, p = at == slices.Index(a.numbers, slices.Max(a.numbers)), a.numbers[at]
		}
	}
	m.loss = -math.Log(max(p, leastProbability))
	return m
}

func (s *scorer) figures(marks []mark) Figures {
	all := Figures{}
	for _, f := range s.shown() {
		if x := f.of(marks); !math.IsNaN(x) && !math.IsInf(x, 0) {
			all[f.key] = x
		}
	}
	return all
}

func mean(marks []mark, of func(mark) float64) (sum float64) {
	for _, m := range marks {
		sum += of(m)
	}
	return sum / float64(len(marks))
}

func meanLoss(marks []mark) float64 { return mean(marks, func(m mark) float64 { return m.loss }) }

func meanGain(marks []mark) float64 { return mean(marks, func(m mark) float64 { return m.gain }) }

func meanError(marks []mark) float64 {
	return mean(marks, func(m mark) float64 { return math.Sqrt(m.loss) })
}

func meanRatio(marks []mark) float64 {
	return mean(marks, func(m mark) float64 { return m.said }) /
		mean(marks, func(m mark) float64 { return m.label })
}

func accuracy(marks []mark) float64 { return float64(countRight(marks)) / float64(len(marks)) }

func countRight(marks []mark) (n int) {
	for _, m := range marks {
		if m.right {
			n++
		}
	}
	return n
}

// auc is the chance that a yes has a higher probability than a no. Ties count half.
func auc(marks []mark) float64 {
	marks = slices.SortedFunc(slices.Values(marks),
		func(a, b mark) int { return cmp.Compare(a.said, b.said) })
	var pairs, yeses, noes float64
	for len(marks) > 0 {
		tied := 1
		for tied < len(marks) && marks[tied].said == marks[0].said {
			tied++
		}
		yes := float64(countRight(marks[:tied]))
		no := float64(tied) - yes
		pairs += yes * (noes + no/2)
		yeses, noes, marks = yeses+yes, noes+no, marks[tied:]
	}
	return pairs / (yeses * noes)
}
