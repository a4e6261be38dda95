package tryout

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
)

// Importance is the permutation importance of a column (Breiman 2001): how much worse the metric
// gets when the column's values are shuffled among each node's test rows.
type Importance struct {
	Column string  `json:"column"`
	Loss   float64 `json:"loss"`
}

// Limits on the number of rows predicted for permutation importance, per column and in total.
const maxRowsPerColumn, maxShuffledRows = 5000, 200_000

// importance returns the columns with a positive permutation importance for the models that nodes
// would serve, most important first. It returns nil for recommenders and image models, which have
// only one input.
func (m *Model) importance(nodes []node, seed uint64) (all []Importance) {
	s := m.data.Schema
	if !m.measuresImportance() {
		return nil
	}
	columns := inputsOf(s)
	rng := rand.New(rand.NewPCG(seed, 1))
	sampleSize := min(maxRowsPerColumn, maxShuffledRows/len(columns))
	share := float64(sampleSize) / float64(len(m.data.TestRows))
	samples := make([][]schemas.Row, len(nodes))
	for i, n := range nodes {
		rows := pick(m.data.TestRows, n.test)
		rng.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		samples[i] = rows[:min(len(rows), 2+int(share*float64(len(rows))))]
	}
	shuffled := func(places []int) Metrics {
		var perNode []scorecard.Scores
		for i, rows := range samples {
			batch := scorecard.Batch{Rows: rotated(rows, places)}
			perNode = append(perNode, m.Score(batch, m.predictors[i]))
		}
		return scorecard.Combine(m.Task, perNode...)
	}
	whole := shuffled(nil)
	for _, c := range columns {
		if loss := whole.Advantage(shuffled(c.places)); loss > 0 {
			all = append(all, Importance{c.name, loss})
		}
	}
	slices.SortStableFunc(all, func(a, b Importance) int { return cmp.Compare(b.Loss, a.Loss) })
	return all
}

// input is a part of a row that is shuffled as a whole.
type input struct {
	name   string
	places []int
}

// inputsOf returns the input columns. The history features of an entity count as one input, because
// they are strongly correlated. The change of a plan belongs to that plan.
func inputsOf(s *schemas.Schema) (all []input) {
	for _, c := range s.Columns {
		if c.Name != s.Label && c.Feature() && !c.FromHistory {
			one := input{name: c.Name}
			for at, to := s.Place(c.Name); at < to; at++ {
				one.places = append(one.places, at)
			}
			all = append(all, one)
		}
	}
	if s.History != nil {
		for _, entity := range s.History.By {
			all = append(all, input{name: historyInput + entity})
			for _, c := range schemas.HistoryColumns(s, entity) {
				k := slices.IndexFunc(all, func(in input) bool {
					return in.name == historyInput+entity || slices.Contains(s.History.Plans, in.name) &&
						c.Name == strings.ReplaceAll(entity, "+", "_")+"_"+in.name+"_change"
				})
				at, _ := s.Place(c.Name)
				all[k].places = append(all[k].places, at)
			}
		}
	}
	return all
}

// rotated returns copies of the rows with one column shuffled: each row gets that column's values
// from the next row. The column occupies the given places.
func rotated(rows []schemas.Row, places []int) []schemas.Row {
	out := make([]schemas.Row, len(rows))
	for i, row := range rows {
		out[i] = slices.Clone(row)
		for _, at := range places {
			out[i][at] = rows[(i+1)%len(rows)][at]
		}
	}
	return out
}

// minShownImportance is the fraction of the highest importance that a column needs to be shown.
const minShownImportance = .01

// mostImportant returns up to n columns that have at least the given fraction of the highest
// importance.
func (r *Result) mostImportant(n int, fraction float64) []Importance {
	return slices.DeleteFunc(slices.Clone(r.Importance[:min(len(r.Importance), n)]),
		func(c Importance) bool { return c.Loss < fraction*r.Importance[0].Loss })
}

// ImportanceNote lists the most important inputs, or says why there are none.
func (r *Result) ImportanceNote() string {
	const maxShown = 5
	var each []string
	for _, c := range r.mostImportant(maxShown, minShownImportance) {
		each = append(each, c.Column+" "+format.Metric(c.Loss))
	}
	switch {
	case !r.BestModel.measuresImportance():
		return "not measured for images and recommenders"
	case each == nil:
		return "none; the model is no worse when any one input is shuffled"
	}
	text := fmt.Sprintf("%s (degradation in %s when shuffled)", strings.Join(each, ", "),
		r.metricTitle())
	if r.Series == nil && r.Leak == nil && r.Outcome != tooFewRows &&
		!r.GainOverBaseline.ClearlyAbove() {
		text += "; possibly none matters, because the model does not clearly beat the baseline"
	}
	return text
}

// Caveat names the unconfirmed inputs, most important first. It returns "" if there are none.
func (r *Result) Caveat() string {
	if len(r.Unconfirmed) == 0 {
		return ""
	}
	s, loss := r.BestModel.data.Schema, map[string]float64{}
	for _, c := range r.Importance {
		if k := schemas.ColumnIndex(s, c.Column); k >= 0 {
			loss[cmp.Or(s.Columns[k].Of, c.Column)] += c.Loss // a weekday counts for its date
		}
	}
	names := slices.SortedStableFunc(slices.Values(r.Unconfirmed),
		func(a, b string) int { return cmp.Compare(loss[b], loss[a]) })
	verb := "are"
	if len(names) == 1 {
		verb = "is"
	}
	return fmt.Sprintf("This holds only if %s %s known at prediction time; settle that with "+
		"--interactive, --keep or --ignore.", firstFew(names), verb)
}

func (m *Model) measuresImportance() bool {
	return m.data.Schema.Image == nil && m.data.LabelKind() != schemas.ID
}
