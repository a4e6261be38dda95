package tryout

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/history"
	"choir.example/internal/data/holdout"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval/scorecard"
	"choir.example/simulate/dataset"
)

// History describes what the history features contribute.
type History struct {
	schemas.History
	// Without holds the metrics of the best model, as nodes would serve it, when it is trained without
	// the features. Gain is the improvement over that model.
	Without Metrics `json:"without"`
	Gain    *Gain   `json:"gain,omitempty"`
}

// historyInput starts the name under which Importance lists all features of an entity.
const historyInput = "history of "

// fillHistory computes the history features from each node's records, including those without a
// final label. A file that is divided at random counts as one node, because choir up serves it so.
// A label that is not final yet is newer than all mature records, so none of them reads it.
func fillHistory(s *schemas.Schema, all []*record, shards []shard) {
	nodes := map[string]int{} // numbered from 1
	for i, h := range shards {
		for _, r := range h.records {
			nodes[r.nodeKey] = i + 1
		}
	}
	for _, held := range groupBy(all, func(r *record) int { return nodes[r.nodeKey] }) {
		var rows []schemas.Row
		appendRows(&rows, held)
		history.NewRecipe(s).FillAll(rows)
	}
}

// markEntities treats the events of the history's first entity, such as a customer, as a series.
// They then stay on one node, and count as correlated.
func markEntities(s *schemas.Schema, records []*record) {
	var columns []string
	for _, entity := range s.History.By {
		if columns == nil {
			columns = schemas.EntityColumns(s, entity)
		}
	}
	ids := series.DenseIDs(len(records), func(i int) (id string) {
		for _, name := range columns {
			at, _ := s.Place(name)
			if math.IsNaN(records[i].row[at]) {
				return fmt.Sprint("group ", records[i].group)
			}
			id += fmt.Sprintln(records[i].row[at])
		}
		return id
	})
	for i, r := range records {
		r.series = 1 + int(ids[i])
	}
}

// leaveGap removes the records whose label is not known yet when the first test row is predicted.
// If they are over three quarters of the older records, it keeps them and sets t.NoGap.
func (t *Split) leaveGap(s *schemas.Schema, shards []shard, cuts []float64) []shard {
	horizon, step := schemas.HorizonAndStep(s.History)
	age := holdout.LabelAge(s, horizon, step)
	kept := slices.Clone(shards)
	older := 0
	for i, h := range shards {
		known := unixSeconds(cuts[i]) - age
		kept[i].records = nil
		for _, r := range h.records {
			if r.start < cuts[i] {
				older++
			}
			if r.start < cuts[i] && unixSeconds(r.time) > known {
				t.GapRows++
			} else {
				kept[i].records = append(kept[i].records, r)
			}
		}
	}
	if holdout.IsGapTooWide(t.GapRows, older) {
		t.GapRows, t.NoGap = 0, true
		return shards
	}
	return kept
}

// withoutHistory returns the same nodes and splits without the history features. An entity other
// than the owner becomes a category if it has few enough ids, as it would with --history none.
func (f fleet) withoutHistory() *fleet {
	s, d := *schemas.WithoutHistoryColumns(f.data.Schema), f.data
	s.History = nil
	rows, width := slices.Concat(d.TrainRows, d.ValidationRows, d.TestRows), s.Values()
	for i, row := range rows {
		rows[i] = row[:width:width]
	}
	for _, c := range d.Schema.Columns {
		if c.Entity && !c.Group {
			addCategory(&s, rows, c.Name)
		}
	}
	train, test := len(d.TrainRows), len(rows)-len(d.TestRows)
	f.data = &dataset.Dataset{Schema: &s, Tables: s.Tables(), TrainRows: rows[:train:train],
		ValidationRows: rows[train:test:test], TestRows: rows[test:]}
	return &f
}

// addCategory appends a column that numbers the hashes of another, unless there are too many.
func addCategory(s *schemas.Schema, rows []schemas.Row, hashed string) {
	at, _ := s.Place(hashed)
	ids := series.DenseIDs(len(rows), func(i int) uint64 { return math.Float64bits(rows[i][at]) })
	if slices.Max(ids) >= schemas.MaxCategories {
		return
	}
	c := schemas.Column{Name: hashed + " as a category", Kind: schemas.Category}
	for id := range slices.Max(ids) + 1 {
		c.Categories = append(c.Categories, fmt.Sprint(id))
	}
	s.Columns = append(s.Columns, c)
	for i, id := range ids {
		rows[i] = append(rows[i], float64(id))
	}
}

// compareHistory trains the best model again without the history features, and sets r.History.
func (r *Result) compareHistory(ctx context.Context, c Config, f *fleet) error {
	r.History = &History{History: *c.Schema.History}
	if c.Schema.History.Totals { // these cannot be forecast without their history
		return nil
	}
	plain, one := f.withoutHistory(), r.BestModel.candidate
	if plain.data.Schema.Features() == 0 {
		return nil
	}
	one.name += " without history"
	served, err := servedScores(ctx, c, plain, one)
	if err != nil {
		r.Failed = append(r.Failed, fmt.Sprintf("%s: %v", one.name, err))
		return ctx.Err()
	}
	r.History.Without = scorecard.Combine(r.task, served...)
	r.History.Gain = r.BestModel.gain(f.evaluated, r.BestModel.servedScores, served)
	f.addForecast(one.name, r.History.Without)
	return nil
}

// HistoryNote describes the gain from the history features, or returns "" if it was not measured.
func (r *Result) HistoryNote() string {
	if r.History == nil || r.History.Gain == nil {
		return ""
	}
	g := r.History.Gain
	text := fmt.Sprintf("%s is %v with the history of %s and %v without it, a gain of %v",
		r.metricTitle(), r.BestModel.Federated, strings.Join(r.History.By, " and "), r.History.Without, g)
	if g.Low != nil {
		text += fmt.Sprintf(" (95 %% confidence interval %s)", g.Interval())
	}
	switch {
	case g.ClearlyAbove():
		return text + "."
	case g.ClearlyBelow():
		return text + ", so history makes the model worse; try again with --history none."
	}
	return text + ", which is not statistically significant."
}
