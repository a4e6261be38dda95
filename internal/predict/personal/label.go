package personal

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
)

// label describes the layout of a model's outputs. The first outputs, called margins, are the raw
// scores to which trees add their predictions. A boolean label has one logit, a categorical label
// has one logit per class, and a numeric label has one standardised number. The bounds of a
// prediction interval may follow.
type label struct {
	Kind             schemas.Kind
	Margins, Outputs int
}

func labelOf(m *model.Model) label {
	c := m.Schema.LabelColumn()
	l := label{Kind: c.Kind, Margins: 1, Outputs: m.Network.Outputs()}
	if c.Kind == schemas.Category {
		l.Margins = len(c.Categories)
	}
	return l
}

func (l label) outputsMatch() bool {
	return l.Outputs == l.Margins || l.Kind == schemas.Numeric && l.Outputs == model.WindowOutputs
}

// write stores adjusted raw outputs (margins) in one row of model outputs. If the row has a
// prediction interval, write shifts it by the same amount as the predicted value.
func (l label) write(out, margins []float32) {
	for i := l.Margins; i < len(out); i++ {
		out[i] += margins[0] - out[0]
	}
	copy(out, margins)
}

// activate converts raw outputs (logits) to probabilities in place. It does nothing for a numeric
// label.
func (l label) activate(z []float32) {
	switch l.Kind {
	case schemas.Boolean:
		z[0] = float32(eval.Probability(z[0]))
	case schemas.Category:
		top, sum := slices.Max(z), float32(0)
		for i := range z {
			z[i] = float32(math.Exp(float64(z[i] - top)))
			sum += z[i]
		}
		for i := range z {
			z[i] /= sum
		}
	}
}

// minProbability keeps logarithms finite.
const minProbability float32 = 1e-7

func logOf(p float32) float64 { return math.Log(float64(max(p, minProbability))) }

// mix blends two predictions, a and b, that are given as raw outputs such as logits. It takes the
// weighted mean of their probabilities or predicted numbers, converts it back to raw outputs, and
// stores the result in a. It also overwrites b.
func (l label) mix(a, b []float32, weightOfB float32) {
	l.activate(a)
	l.activate(b)
	for i := range a {
		p := a[i] + weightOfB*(b[i]-a[i])
		switch l.Kind {
		case schemas.Boolean:
			p = float32(logOf(p) - logOf(1-p))
		case schemas.Category:
			p = float32(logOf(p))
		}
		a[i] = p
	}
}

// predictionFor converts the raw outputs z to the value that the loss depends on: the predicted
// number, or the predicted probability of the true class y. It overwrites z.
func (l label) predictionFor(z []float32, y float32) float32 {
	l.activate(z)
	switch {
	case l.Kind == schemas.Category:
		return z[int(y)]
	case l.Kind == schemas.Boolean && y == 0:
		return 1 - z[0]
	}
	return z[0]
}

// loss returns the squared error or the cross entropy of a prediction.
func (l label) loss(prediction, y float32) float64 {
	if l.Kind == schemas.Numeric {
		return float64(prediction-y) * float64(prediction-y)
	}
	return eval.ClippedLogLoss(float64(prediction), float64(minProbability))
}

// gradients computes the first and second derivative of one row's loss with respect to each raw
// output (margin), and stores them in its first argument. p is a scratch buffer.
func (l label) gradients(to []gradient, margins, p []float32, y float32) {
	if l.Kind == schemas.Numeric {
		to[0] = gradient{margins[0] - y, 1}
		return
	}
	copy(p, margins)
	l.activate(p)
	if l.Kind == schemas.Boolean {
		to[0] = gradient{p[0] - y, p[0] * (1 - p[0])}
		return
	}
	for i := range to {
		to[i] = gradient{p[i], p[i] * (1 - p[i])}
	}
	to[int(y)].g--
}

// baselineMargins returns the best constant prediction for the labels y, as raw outputs: the mean
// for a numeric label, and logits otherwise.
func (l label) baselineMargins(y []float32) []float32 {
	b := l.baseline(y)
	if l.Kind == schemas.Numeric {
		return []float32{float32(b.Mean())}
	}
	return b.Logits(l.Margins)
}

func (l label) baseline(y []float32) (b eval.Baseline) {
	if l.Kind != schemas.Numeric {
		b = eval.NewBaseline(l.Margins)
	}
	for _, label := range y {
		b.Add(float64(label))
	}
	return b
}

// effectiveRows returns the effective sample size of the labels y. For classification it is twice
// the number of rows outside the majority class, up to len(y). For example, 1,000 rows with three
// positives count as six rows. The result is divided by the mean size of the rows' groups.
func (l label) effectiveRows(y []float32, groups int) float64 {
	n := float64(len(y))
	if l.Kind == schemas.Numeric || n == 0 {
		return float64(groups)
	}
	return min(n, 2*(n-l.baseline(y).Majority())) * float64(groups) / n
}
