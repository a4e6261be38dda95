package tryout

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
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

// rotated returns copies of the rows with one column shuffled: each row gets that column's values
// from the next row. The column occupies row[from:to].
func rotated(rows []schemas.Row, from, to int) []schemas.Row {
	out := make([]schemas.Row, len(rows))
	for i, row := range rows {
		out[i] = slices.Clone(row)
		copy(out[i][from:to], rows[(i+1)%len(rows)][from:to])
	}
	return out
}

// Leak is a warning about possible label leakage, raised when a score is suspiciously good.
type Leak struct {
	Column  string `json:"column,omitempty"` // the column most likely to leak the label, if known
	Warning string `json:"warning"`
}

const (
	// Label leakage is suspected if a model's skill is at least this high. Skill is 0 for a
	// constant prediction and 1 for a perfect one. A skill of 0.96 corresponds to an AUC of 0.98,
	// or to 1/25 of the constant prediction's RMSE.
	suspectSkill = .96
	// Label leakage is also suspected if a very good model depends on a single column. "Very good"
	// means that the model closes 90% of the gap between a constant prediction and a perfect one.
	// "Depends" means that shuffling the column undoes 80% of that improvement.
	dependentSkill, dependentShare = .9, .8
)

// readsOneText reports whether the only input is a text column. A model is then expected to rely on
// that column.
func readsOneText(s *schemas.Schema) bool {
	inputs := slices.DeleteFunc(slices.Clone(s.Columns), func(c schemas.Column) bool {
		return c.Name == s.Label || !c.Feature()
	})
	return len(inputs) == 1 && inputs[0].Kind == schemas.Text
}

// detectLeak returns a warning if the best model's score suggests label leakage, and otherwise nil.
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
	text := fmt.Sprintf("%s %v is suspiciously good. ", r.metricTitle(), m.Federated)
	if top.Column == "" {
		return &Leak{Warning: text + "Check the data for label leakage and for duplicate rows."}
	}
	return &Leak{top.Column, text + fmt.Sprintf("The model relies most on column %s, which may leak "+
		"the label. %s", top.Column, leakHint(m.data.Schema, top.Column))}
}

// leakHint returns advice for a column that may leak the label. It does not suggest ignoring the
// only text column, because the model is expected to rely on it.
func leakHint(s *schemas.Schema, column string) string {
	texts := slices.DeleteFunc(slices.Clone(s.Columns),
		func(c schemas.Column) bool { return c.Kind != schemas.Text })
	if len(texts) == 1 && texts[0].Name == column {
		return "Check whether the column contains duplicate texts, or texts written after the label " +
			"was known."
	}
	return "If its value is not known at prediction time, move the column to the ignore list in the " +
		"schema and try again with --schema."
}
