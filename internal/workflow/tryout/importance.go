package tryout

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
)

// Importance says how much the metric suffers when a column's values are shuffled among the test
// rows of each node (Breiman 2001).
type Importance struct {
	Column string  `json:"column"`
	Loss   float64 `json:"loss"`
}

// Shuffling asks the model about at most so many rows for each column, and for all together.
const maxRowsPerColumn, maxShuffledRows = 5000, 200_000

// importance returns the columns whose shuffling harms what nodes would serve. Recommenders and
// models of images have one input, and so no such list.
func (m *Model) importance(nodes []node, seed uint64) (all []Importance) {
	s := m.data.Schema
	if s.Image != nil || m.data.LabelKind() == schemas.ID {
		return nil
	}
	columns := slices.DeleteFunc(slices.Clone(s.Columns), func(c schemas.Column) bool {
		return c.Name == s.Label || !c.Feature()
	})
	rng := rand.New(rand.NewPCG(seed, 1))
	sampleSize := min(maxRowsPerColumn, maxShuffledRows/len(columns))
	share := float64(sampleSize) / float64(len(m.data.TestRows))
	samples := make([][]schemas.Row, len(nodes))
	for i, n := range nodes {
		rows := pick(m.data.TestRows, n.test)
		rng.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		samples[i] = rows[:min(len(rows), 2+int(share*float64(len(rows))))]
	}
	shuffled := func(from, to int) Metrics {
		var perNode []scores
		for i, rows := range samples {
			perNode = append(perNode, m.score(rotated(rows, from, to), nil, m.predictors[i]))
		}
		return metricsOf(m.task, perNode...)
	}
	whole := shuffled(0, 0)
	for _, c := range columns {
		if loss := whole.advantage(shuffled(s.Place(c.Name))); loss > 0 {
			all = append(all, Importance{c.Name, loss})
		}
	}
	slices.SortStableFunc(all, func(a, b Importance) int { return cmp.Compare(b.Loss, a.Loss) })
	return all
}

// rotated returns copies of rows, each with the next row's values in [from, to).
func rotated(rows []schemas.Row, from, to int) []schemas.Row {
	out := make([]schemas.Row, len(rows))
	for i, row := range rows {
		out[i] = slices.Clone(row)
		copy(out[i][from:to], rows[(i+1)%len(rows)][from:to])
	}
	return out
}

// Leak warns of a score that is too good to be true.
type Leak struct {
	Column  string `json:"column,omitempty"` // the likeliest cause, if one is known
	Warning string `json:"warning"`
}

const (
	// A model that goes this share of the way from a constant prediction to a perfect one is
	// suspect. That is an AUC of 0.98, or a 25th of the RMSE.
	suspectSkill = .96
	// So is one that goes this share, if it loses nearly all of that without one column.
	dependentSkill, dependentShare = .9, .8
)

// readsOneText reports whether a text is the only input. A model is then meant to rely on it.
func readsOneText(s *schemas.Schema) bool {
	inputs := slices.DeleteFunc(slices.Clone(s.Columns), func(c schemas.Column) bool {
		return c.Name == s.Label || !c.Feature()
	})
	return len(inputs) == 1 && inputs[0].Kind == schemas.Text
}

// detectLeak returns nil if the best model's score is believable.
func (r *Result) detectLeak(nodes []node) *Leak {
	m := r.BestModel
	var plain []scores
	for i := range nodes {
		plain = append(plain, m.test(&nodes[i], m.constant(nodes[i].trainVal)))
	}
	gain, room := m.gain(nodes, m.servedScores, plain), metricsOf(r.task, plain...).primary()
	if !gain.clearlyAbove() {
		return nil
	}
	if !r.task.Figures()[0].Lower {
		room = 1 - room
	}
	var top Importance
	if len(r.Importance) > 0 && !readsOneText(m.data.Schema) {
		top = r.Importance[0]
	}
	skill := gain.Value / room
	if skill < suspectSkill && (skill < dependentSkill || top.Loss < dependentShare*gain.Value) {
		return nil
	}
	text := fmt.Sprintf("%s %v may be too good to be true. ", r.metricTitle(), m.Federated)
	if top.Column == "" {
		return &Leak{Warning: text + "Check whether the rows give the label away, or repeat."}
	}
	return &Leak{top.Column, text + fmt.Sprintf("The model relies most on column %s, which may give "+
		"the label away. %s", top.Column, leakHint(m.data.Schema, top.Column))}
}

// leakHint says what to do about a suspect column. A model is meant to rely on its only text.
func leakHint(s *schemas.Schema, column string) string {
	texts := slices.DeleteFunc(slices.Clone(s.Columns),
		func(c schemas.Column) bool { return c.Kind != schemas.Text })
	if len(texts) == 1 && texts[0].Name == column {
		return "Check whether its texts repeat, or were written after the label was known."
	}
	return "Unless it is known at the time of a prediction, move it to ignore in the schema, and " +
		"try again with --schema."
}
