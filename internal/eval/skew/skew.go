// Package skew detects training-serving skew: an input that a model relies on is empty, constant or
// very different throughout the rows that it is asked to predict. The usual cause is a column that
// is filled in only after the outcome.
//
//	s := skew.NewSampler(m.Schema)
//	s.Add(rows) // for each batch of a file
//	findings := skew.CheckFile(m, m.Predictor(), s.Sample(), nil, nil)
//
// A column is suspect if it differs from the release's statistics. A node's own training rows can
// clear it, for example because a shop's name is constant there too. Only a remaining suspect is
// tested for importance, so a check of ordinary rows reads no stored rows and makes no predictions.
package skew

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
	"choir.example/model"
	"choir.example/model/task"
)

// Kinds of skew. The other kinds are "higher", "lower" and "shares", as in package drift.
const (
	Missing  = "missing"
	Constant = "constant"
)

// Finding names an important input that differs from the training rows. It contains no values.
type Finding struct {
	Column string  `json:"column"`
	How    string  `json:"how"`
	Drift  float64 `json:"-"` // fraction of the values that would have to change
}

// String describes the finding, such as "input status is empty or unknown".
func (f Finding) String() string {
	how := "has very different values"
	switch f.How {
	case Missing:
		how = "is empty or unknown"
	case Constant:
		how = "has a single value"
	case Clipped:
		how = "is often outside its range"
	case Unknown:
		how = "often has unknown categories"
	case Unit:
		how = "seems to have another unit"
	case Unseen:
		how = "has a single, new value"
	case "higher", "lower":
		how = "has much " + f.How + " values"
	}
	return fmt.Sprintf("input %s %s", f.Column, how)
}

const (
	// minSources is the number of independent rows below which nothing is reported.
	minSources = 20
	// farDrift is the drift from which values count as very different. One shop or one season can
	// reach it. That is unlikely from foreignDrift on, or from unseenDrift on for a single value.
	farDrift, foreignDrift, unseenDrift = .85, .95, .99
	// An input is important if it explains this fraction of the label's variance. An input that may
	// differ for a good reason, such as a holiday flag, is reported only if it is decisive.
	important, decisive = .02, .1
)

// Check returns the important inputs in which the sample differs from the model's training rows. p
// is the model's predictor. ownRows may be nil; otherwise it returns a sample of the node's own
// training rows, in runs of consecutive rows.
//
// Recommenders, image models and the models of external trainers are not checked.
func Check(m *model.Model, p task.Predictor, s Sample, ownRows func() []schemas.Row) []Finding {
	if !isChecked(m) {
		return nil
	}
	return confirm(m, p, s.suspects(m.Statistics), ownRows)
}

func isChecked(m *model.Model) bool {
	return m.External == nil && m.Schema.LabelColumn().Kind != schemas.ID
}

// confirm returns the suspects that are important, and that the node's own rows do not explain.
func confirm(
	m *model.Model, p task.Predictor, suspects []suspect, ownRows func() []schemas.Row,
) []Finding {
	if len(suspects) == 0 {
		return nil
	}
	var own ownSample
	if ownRows != nil {
		own = newOwnSample(m.Schema, ownRows())
	}
	var findings []Finding
	var probe *probe
	for _, c := range suspects {
		if own.clears(&c) {
			continue
		}
		if probe == nil {
			probe = newProbe(m, p, own.rows)
		}
		needed := important
		if c.plausible && !own.sameDay {
			needed = decisive
		}
		if probe.importance(c.Column) >= needed {
			findings = append(findings, c.Finding)
		}
	}
	return findings
}

// suspect is an input that differs from the federation's statistics.
type suspect struct {
	Finding
	column  *schemas.Column
	values  []float64
	sources int // number of independent rows among the values
	// plausible is true if the values could be those of one shop or one day.
	plausible bool
	// replacement is the value that the model receives instead, for Clipped and Unknown.
	replacement float64
}

func (s Sample) suspects(stats *schemas.Statistics) (all []suspect) {
	schema := stats.Schema()
	columns, sources := s.columns(schema)
	if sources < minSources {
		return nil
	}
	// If no input varies, the sample repeats one row, as a health check does.
	repeated := len(columns) > 1 && !slices.ContainsFunc(columns, func(values []float64) bool {
		_, share := commonest(values)
		return share < 1
	})
	for k, i := range inputs(schema) {
		c := suspect{column: &schema.Columns[i], values: columns[k], sources: sources}
		c.Column = c.column.Name
		if c.differs(stats, i) && (!repeated || c.How == Missing) {
			all = append(all, c)
		}
	}
	return all
}

// differs compares the values with the statistics of column i, and records how they differ.
func (c *suspect) differs(stats *schemas.Statistics, i int) bool {
	value, share := commonest(c.values)
	if math.IsNaN(value) && share >= throughout {
		empty := emptyShare(stats, i)
		c.How, c.Drift = Missing, share-empty
		return empty <= usuallyEmpty && dominates(share, empty, c.sources)
	}
	if !hasDistribution(c.column) {
		return false
	}
	training := drift.OfStatistics(stats, i)
	c.Drift, c.How = training.Distance(c.values)
	if share < throughout {
		c.plausible = c.Drift < foreignDrift
		return c.Drift >= farDrift && c.How != Missing
	}
	usual := training.Share(value)
	if seen := stats.Seen(i); c.column.Kind == schemas.Numeric && seen.Quantiles == nil {
		usual = min(usual, shareByMoments(c.column, seen, value))
		c.Drift = max(c.Drift, share-usual)
	}
	c.How, c.plausible = Constant, c.Drift < unseenDrift
	if c.column.Kind == schemas.Numeric && value == c.column.Max {
		c.How = "higher" // larger values are clipped to the range
	}
	return dominates(share, usual, c.sources)
}

// hasDistribution reports whether statistics describe the column's values. Texts and ids are
// checked only for being empty.
func hasDistribution(c *schemas.Column) bool {
	return c.Kind != schemas.Text && c.Kind != schemas.ID
}

// shareByMoments returns an upper bound on the fraction of a column's values that equal x, for
// statistics without quantiles. It uses Cantelli's inequality.
func shareByMoments(c *schemas.Column, seen schemas.Seen, x float64) float64 {
	if x == c.Min {
		return seen.AtMin
	}
	if c.LongTail {
		x = math.Log1p(x)
	}
	variance := seen.Variance + seen.Blur
	return variance / (variance + (x-seen.Mean)*(x-seen.Mean))
}

const (
	throughout   = .95 // fraction of the rows that must be empty or equal
	usuallyEmpty = .5  // a column that is empty in more of the training rows may be empty anywhere
)

// commonest returns the median and the fraction of the values that equal it. If most values are
// equal, that is their value. NaN counts as a value.
func commonest(values []float64) (value, share float64) {
	value = slices.Sorted(slices.Values(values))[len(values)/2]
	return value, shareOf(values, value)
}

func shareOf(values []float64, value float64) float64 {
	n := 0
	for _, x := range values {
		if same(x, value) {
			n++
		}
	}
	return float64(n) / float64(len(values))
}

func same(x, y float64) bool { return x == y || math.IsNaN(x) && math.IsNaN(y) }

// dominates reports whether a value that has the given share of n independent rows has displaced
// the other values. They must be ten times rarer than in training, where the value has the usual
// share. The Chernoff bound on the probability of that must also be small.
func dominates(share, usual float64, n int) bool {
	const unlikely = 1e-5
	if usual >= 1 || 1-share > (1-usual)/10 {
		return false
	}
	divergence := share * math.Log(share/max(usual, 0))
	if share < 1 {
		divergence += (1 - share) * math.Log((1-share)/(1-usual))
	}
	return math.Exp(-float64(n)*divergence) < unlikely
}
