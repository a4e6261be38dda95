package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// liveZScore is the lead in standard errors that shows a model to be better. It is high, because
	// the test is repeated every day.
	liveZScore = 3
	// minLiveRows is the number of independent rows that can show a model to be no better. Rare
	// classes and long tails need more.
	minLiveRows = 200
	// MinLivePeriods is the number of periods that those rows must cover in a table with splitBy.
	MinLivePeriods = 3
	// farWorse is the ratio of errors that shows a model to be no better on fewer rows or periods.
	farWorse = 1.5
	// maxLiveRows caps the rows in a significance test. Beyond it, the rounding of reports and the
	// sampling of known labels matter more than chance.
	maxLiveRows = 2500
	// roundingRatio is the smallest ratio that rounding to three digits can give two equal errors.
	roundingRatio = .99
)

// Live is a card of rows that arrived after a release. Reports have no variances, so its verdict
// rests on the number of rows. Its Folds count periods in a table with splitBy.
type Live struct {
	Card
	// Noise is the sum of Weight² / independent rows over the parts; see NewLive.
	Noise float64 `json:"noise"`
}

// NewLive adds the number of independent rows to a card. For a boolean label, that number is
// positives × negatives / rows.
func NewLive(c Card, independent float64) Live {
	if c.Weight == 0 || independent == 0 {
		return Live{}
	}
	return Live{c, c.Weight * c.Weight / independent}
}

// SumLive returns the card for the rows of all parts.
func SumLive(parts ...Live) (sum Live) {
	for _, p := range parts {
		sum = Live{sum.Plus(p.Card), sum.Noise + p.Noise}
	}
	return sum
}

// LiveMessage is Card.Message for one card per day, oldest first. It returns nil without metrics.
//
// A model is Better if its lead is significant, and NotBetter if it is negligible on enough rows or
// the model is far worse. That must not depend on one of several days, and ends when the newest day
// is clearly better.
func LiveMessage(kind schemas.Kind, rareClasses bool, days []Live) *choirv1.Scorecard {
	days = slices.DeleteFunc(slices.Clone(days), func(d Live) bool { return d.Weight == 0 })
	if len(days) == 0 {
		return nil
	}
	all := SumLive(days...)
	m, byInterval := all.compare(kind, rareClasses && kind == schemas.Category, Confidence)
	e := all.evidence(kind)
	enough := e.farWorse || e.rows >= minLiveRows && all.Folds >= MinLivePeriods
	fails := enough && !e.large && !days[len(days)-1].evidence(kind).significant
	for i := 0; fails && len(days) > 1 && i < len(days); i++ {
		rest := SumLive(slices.Concat(days[:i], days[i+1:])...).evidence(kind)
		fails = !rest.large && !rest.significant
	}
	// A node's own card has variances. The daily test may wait longer than their confidence interval,
	// but never contradicts it.
	notAhead := byInterval == Level || byInterval == Behind
	lead := Undecided
	switch {
	case e.significant && all.Folds >= MinLivePeriods && !notAhead:
		lead = Ahead
	case fails && notAhead:
		lead = byInterval
	case fails && byInterval == Undecided && !e.significant:
		lead = Level
	}
	// Live cards do not count groups. Nodes make them only from enough rows, and the test above has
	// its own minimums.
	m.Verdict = string(Decide(Size{Groups: MinVerdictGroups}, lead).Verdict)
	return m
}

// evidence describes a model's lead over the strongest baseline.
type evidence struct {
	significant, large bool
	rows               float64 // equivalent number of rows with balanced classes or normal errors
	farWorse           bool
}

func (l Live) evidence(kind schemas.Kind) evidence {
	first, second := l.Summary(kind, 0, Confidence), l.Summary(kind, 1, Confidence)
	own, base, rows := first.Model, first.Baseline, l.Weight*l.Weight/l.Noise
	n := min(rows, maxLiveRows)
	// This is a likelihood-ratio test: z²/2 nats correspond to z standard errors.
	likelier := func(s Summary, natsPerRow float64) bool {
		return 2*n*natsPerRow > liveZScore*liveZScore && s.Model < roundingRatio*s.Baseline
	}
	// Reports round a proportion to 0.01.
	higher := own-base > max(.015, liveZScore*eval.ProportionStdErr((own+base)/2, rows/2))
	// The second metric is the MAE or the cross entropy, which one outlier hardly changes.
	far := second.Metric.Lower && second.Model > farWorse*second.Baseline
	switch kind {
	case schemas.Boolean:
		return evidence{significant: own-base > liveZScore/math.Sqrt(12*n),
			large: eval.Chance{}.Beaten(0, 0, &own), rows: 8 * rows}
	case schemas.Category:
		chance := eval.Chance{Accuracy: base, Loss: second.Baseline}
		return evidence{significant: higher || likelier(second, second.Baseline-second.Model),
			large: chance.Beaten(own, second.Model, nil), rows: rows * min(1, 4*(1-base)),
			farWorse: far && 1-own > farWorse*(1-base) && rows*(base-own) > liveZScore*liveZScore}
	case schemas.Numeric:
		// (MAE / RMSE)² is 2/π for normal errors, and near 0 if an outlier decides the RMSE.
		even := min(1, math.Pi/2*math.Pow(second.Model/own, 2))
		return evidence{significant: likelier(first, math.Log(base/own)),
			large: eval.Chance{Loss: base * base}.Beaten(0, own*own, nil), rows: rows * even * even,
			farWorse: far && own > farWorse*base}
	}
	return evidence{significant: higher, large: own > 1.1*base, rows: n * min(1, 4*base)}
}

// Against is like Card, but the only baseline is the first model of another sheet of the same rows.
func (h *Sheet) Against(i int, other *Sheet) Card {
	c := h.Card(i).WithWeight(1)
	if c.Weight == 0 {
		return Card{}
	}
	own, rival := h.values(len(h.baselines)+i), other.values(len(other.baselines))
	c.Baselines = rival[len(rival)-1:]
	c.Variances = []Pair{{jackknife(own, rival, 0), jackknife(own, rival, 1)}}
	return c.WithWeight(float64(c.Rows))
}
