package difference

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/review"
)

// Layout describes the integers that a node sends in one round. The zero value has none.
type Layout struct {
	Models int // 1 in a training round
	// Reviews is the number of models that an evaluation round compares row by row. It is 0 in a
	// training round.
	Reviews int
}

// sums holds one node's report as it is sent, or the sum over nodes. Counts are unweighted, because
// weights would identify the nodes that they count. Means are multiplied by the node's public
// weight, and variances by its square.
type sums struct {
	nodes, weight float64
	// level holds the first model's errors to within a factor of two. It gives the scale for
	// thresholds such as "3 % worse", and is sent only in an evaluation round.
	level   Errors
	models  []modelSums
	reviews []reviewSums
}

type modelSums struct {
	// excess is the model's errors minus the first model's. For the first model, it is its errors
	// minus those of the constant prediction.
	excess  Errors
	skipped float64 // a count
	// deviation and spread are the two results of gate.Distance.Means.
	deviation, spread float64
}

type reviewSums struct {
	// lead is the model's metrics minus those of the node's baseline, as in a scorecard.Card.
	lead, leadVariance [2]float64
	gain, gainVariance float64
	voters, worse      float64 // counts
}

// format is the fixed-point format of a number: its digits, and how many of them follow the point.
type format struct{ digits, fraction int }

const radix = review.MaxDigit + 1

var (
	countFormat    = format{1, 0}
	meanFormat     = format{4, 2}
	varianceFormat = format{6, 3}
)

// maxValue bounds a node's means and variances, so that they fit their formats at any weight.
const maxValue = 1 << 20

func (l Layout) newSums() *sums {
	return &sums{models: make([]modelSums, l.Models), reviews: make([]reviewSums, l.Reviews)}
}

// each visits the numbers in the order in which they are sent.
func (s *sums) each(visit func(x *float64, f format)) {
	all := func(f format, numbers ...*float64) {
		for _, x := range numbers {
			visit(x, f)
		}
	}
	all(countFormat, &s.nodes, &s.weight)
	for i := range s.models {
		all(meanFormat, &s.models[i].excess.Metric, &s.models[i].excess.Loss)
	}
	if len(s.reviews) == 0 {
		return
	}
	all(meanFormat, &s.level.Metric, &s.level.Loss)
	for i := range s.models {
		m := &s.models[i]
		all(countFormat, &m.skipped)
		all(meanFormat, &m.deviation, &m.spread)
	}
	for i := range s.reviews {
		r := &s.reviews[i]
		all(countFormat, &r.voters, &r.worse)
		all(meanFormat, &r.lead[0], &r.lead[1], &r.gain)
		all(varianceFormat, &r.leadVariance[0], &r.leadVariance[1], &r.gainVariance)
	}
}

// Len returns the number of integers. Each is within ±review.MaxDigit.
func (l Layout) Len() (n int) {
	if l.Models > 0 {
		l.newSums().each(func(_ *float64, f format) { n += f.digits })
	}
	return n
}

// These are the numbers of significant bits that leave a node; see eval.Blur.
const (
	differenceBits = 10
	levelBits      = 1
)

// Encode returns the integers that a node with the given public weight sends. It returns nil if the
// node has no validation rows. `secret` is as for eval.Blur.
func (l Layout) Encode(r Report, weight int64, secret [32]byte) (numbers []int64) {
	if len(r.Models) == 0 {
		return nil
	}
	w := float64(weight)
	s := l.newSums()
	s.nodes = 1
	s.weight = w
	blur := func(x float64, bits int) float64 {
		x = min(max(x, -maxValue), maxValue)
		if math.IsNaN(x) {
			return maxValue
		}
		eval.Blur(&x, bits, secret)
		return x
	}
	mean := func(x float64) float64 { return w * blur(x, differenceBits) }
	variance := func(x float64) float64 { return w * mean(x) }

	first := r.Models[0].Errors
	s.level = Errors{w * blur(first.Metric, levelBits), w * blur(first.Loss, levelBits)}
	for i, m := range r.Models {
		if m.Skipped {
			s.models[i].skipped = 1
			continue
		}
		excess := m.plus(first, -1)
		if i == 0 {
			excess = m.plus(r.Constant, -1)
		}
		excess.Metric = eval.Dither(excess.Metric, r.Step, secret)
		deviation, spread := m.Distance.Means()
		s.models[i] = modelSums{excess: Errors{mean(excess.Metric), mean(excess.Loss)},
			deviation: mean(deviation), spread: mean(spread)}
	}
	for i, own := range r.Reviews {
		to := &s.reviews[i]
		lead, leadVariance := leadOf(own, r.Stats, secret)
		lead[0] = eval.Dither(lead[0], r.Step, secret)
		for k := range lead {
			to.lead[k] = mean(lead[k])
			to.leadVariance[k] = variance(leadVariance[k])
		}
		if own.Gain.Count == 0 {
			continue
		}
		to.voters = 1
		to.gain = mean(own.Gain.Sum / float64(own.Gain.Count))
		to.gainVariance = variance(varianceOfMean(own.Gain))
		if own.Worse {
			to.worse = 1
		}
	}
	s.each(func(x *float64, f format) {
		rest := math.Round(*x * math.Pow(radix, float64(f.fraction)))
		for range f.digits {
			numbers = append(numbers, int64(math.Mod(rest, radix)))
			rest = math.Trunc(rest / radix)
		}
	})
	return numbers
}

// leadOf returns the metrics of a card minus those of its baseline, and their variances. It omits
// the average precision and the MAE, which decide nothing.
func leadOf(r Review, stats *schemas.Statistics, secret [32]byte) (lead, variance [2]float64) {
	kind := kindOf(stats)
	card := r.Card.Masked(kind, 1, secret)
	if card.Weight == 0 {
		return lead, variance
	}
	metrics := 1
	unit := 1.0
	switch kind {
	case schemas.Category:
		metrics = 2
	case schemas.Numeric:
		unit = labelVariance(stats)
	}
	for k := range metrics {
		lead[k] = (card.Model[k] - card.Baselines[0][k]) / unit
		variance[k] = card.Variances[0][k] / unit / unit
	}
	return lead, variance
}

// varianceOfMean treats a single number as no evidence.
func varianceOfMean(s eval.Sample) float64 {
	n := float64(s.Count)
	if s.Count == 1 {
		return s.Squares
	}
	return max(s.Squares-s.Sum*s.Sum/n, 0) / (n - 1) / n
}

// decode reads the sum of the nodes' integers.
func (l Layout) decode(numbers []int64) *sums {
	s := l.newSums()
	s.each(func(x *float64, f format) {
		for i, digit := range numbers[:f.digits] {
			*x += float64(digit) * math.Pow(radix, float64(i-f.fraction))
		}
		numbers = numbers[f.digits:]
	})
	return s
}
