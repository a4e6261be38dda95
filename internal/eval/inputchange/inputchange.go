// Package inputchange compares rows at the time of their prediction with the same rows at the time
// of their outcome. It names the inputs that changed, and decides which of them are late: their
// changes go with the label, and make the model look better than it is.
//
//	result := inputchange.Check(scorer, predictor, requested, final)
package inputchange

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// Change describes an input that changed after some predictions.
type Change struct {
	Column string `json:"column"`
	// Share is the fraction of rows in which the input changed. If that depends on the label, Where
	// describes the rows that Share refers to, and Elsewhere is the fraction of the other rows.
	Share     float64 `json:"share"`
	Where     string  `json:"where,omitempty"`
	Elsewhere float64 `json:"elsewhere,omitempty"`
	Late      bool    `json:"late,omitempty"`
}

func (c Change) String() string {
	text := fmt.Sprintf("%s changed after the prediction in %s of the rows", c.Column, percent(c.Share))
	if c.Where != "" {
		text += fmt.Sprintf(" where %s, and in %s of the others", c.Where, percent(c.Elsewhere))
	}
	return text
}

func percent(share float64) string {
	if share > 0 && share < .01 {
		return "under 1 %"
	}
	return fmt.Sprintf("%.0f %%", 100*share)
}

// Result is the result of Check.
type Result struct {
	Changes []Change `json:"changes,omitempty"` // late inputs first, and then the most frequent
	// StaleHistory is true if predictions lost much because their history features were incomplete.
	StaleHistory bool `json:"stale_history,omitempty"`
}

// Late returns the names of the late inputs.
func (r Result) Late() (columns []string) {
	for _, c := range r.Changes {
		if c.Late {
			columns = append(columns, c.Column)
		}
	}
	return columns
}

const (
	// minGain is the smallest gain that inflates a metric: in AUC or accuracy, or twice that share of
	// an error. Nightly imports always leave the history a little behind, so it needs more.
	minGain, minHistoryGain = .01, .03
	// strongExcess is the value of Share − Elsewhere at which an input would take the place of another
	// late input, even if the model does not use it yet.
	strongExcess = .3
)

// Check compares two versions of the same rows, which have the scorer's schema and the final labels.
func Check(s scorecard.Scorer, p scorecard.Predictor, before, after []schemas.Row) (r Result) {
	schema := s.Stats.Schema()
	c := newComparison(s, p, before, after)
	var suspects, history []string
	for i := range schema.Columns {
		column := &schema.Columns[i]
		if !column.Feature() || column.Name == schema.Label {
			continue
		}
		change, suspect := c.describe(column.Name)
		switch {
		case change.Share == 0:
		case column.FromHistory:
			history = append(history, column.Name)
		case suspect:
			suspects = append(suspects, column.Name)
			fallthrough
		default:
			r.Changes = append(r.Changes, change)
		}
	}
	r.StaleHistory = c.inflate(minHistoryGain, history...)
	together := c.inflate(minGain, suspects...)
	for i, one := range r.Changes {
		strong := one.Where != "" && one.Share-one.Elsewhere >= strongExcess
		r.Changes[i].Late = slices.Contains(suspects, one.Column) &&
			(together && strong || c.inflate(minGain, one.Column))
	}
	rank := map[bool]int{false: 1}
	slices.SortStableFunc(r.Changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(rank[a.Late], rank[b.Late]), cmp.Compare(b.Share, a.Share))
	})
	return r
}

// Same reports whether two cells are equal, up to the precision of a float32 in a request.
func Same(a, b []float64) bool {
	return slices.EqualFunc(a, b, func(x, y float64) bool {
		return x == y || math.IsNaN(x) && math.IsNaN(y) || len(a) == 1 && float32(x) == float32(y)
	})
}

type comparison struct {
	scorer        scorecard.Scorer
	predictor     scorecard.Predictor
	before, after []schemas.Row
	origins       scorecard.Origins
	labels        Labels
}

func newComparison(
	s scorecard.Scorer, p scorecard.Predictor, before, after []schemas.Row,
) *comparison {
	schema := s.Stats.Schema()
	known, groups := scorecard.NewKnown(schema), schemas.NewGroupCounter(schema)
	known.Add(after)
	origins := scorecard.Origins{Schema: schema}
	var labels []float64
	place := schema.LabelPlace()
	for _, row := range after {
		labels = append(labels, row[place])
		origins.Rows = append(origins.Rows,
			scorecard.Origin{Row: row, Time: math.NaN(), Group: int32(groups.Add(row))})
	}
	return &comparison{s.Comparing(known), p, before, after, origins,
		NewLabels(schema.LabelColumn(), labels, groups.Count())}
}

func (c *comparison) describe(column string) (change Change, suspect bool) {
	from, to := c.origins.Schema.Place(column)
	first, changed := make([]float64, len(c.before)), make([]bool, len(c.before))
	for i, row := range c.before {
		first[i], changed[i] = row[from], !Same(row[from:to], c.after[i][from:to])
	}
	return c.labels.Describe(column, first, changed)
}

// inflate reports whether the final values of some columns improve the metric clearly, whether the
// other inputs have their first or their final values. One late input can hide another.
func (c *comparison) inflate(atLeast float64, columns ...string) bool {
	return len(columns) > 0 && (c.beats(c.after, c.mix(c.after, c.before, columns), atLeast) ||
		c.beats(c.mix(c.before, c.after, columns), c.before, atLeast))
}

// mix returns a copy of rows that has some columns from other rows.
func (c *comparison) mix(rows, other []schemas.Row, columns []string) (mixed []schemas.Row) {
	for _, row := range rows {
		mixed = append(mixed, slices.Clone(row))
	}
	for _, name := range columns {
		from, to := c.origins.Schema.Place(name)
		for i := range mixed {
			copy(mixed[i][from:to], other[i][from:to])
		}
	}
	return mixed
}

func (c *comparison) beats(rows, other []schemas.Row, atLeast float64) bool {
	score := func(rows []schemas.Row) []scorecard.Scores {
		return []scorecard.Scores{c.scorer.Score(scorecard.Batch{Rows: rows}, c.predictor)}
	}
	t, worse := c.scorer.Task, score(other)
	if t.Figures()[0].Lower {
		atLeast *= 2 * scorecard.Combine(t, worse...).Primary()
	}
	gain := scorecard.Compare(t, score(rows), worse, c.origins)
	return gain.ClearlyAbove() && gain.Value >= atLeast
}
