package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// ErrAnswered says that the store already has the outcome of a prediction.
var ErrAnswered = errors.New("the outcome of this prediction is already known")

// Outcome is what really happened for one row of a prediction.
type Outcome struct {
	ID string // of the prediction and its row
	// The row with its label. A basket has it once for each item; only the labels differ.
	Rows   []schemas.Row
	Basket bool // further items may come later
	// The row's time was filled in after the prediction, so a tombstone takes it as an earlier row.
	Undated bool
	// The row's time named no zone, so it may be a local time from before an erasure.
	Zoneless bool
}

// Taken says what GrowByOutcomes has changed.
type Taken struct {
	Added     [][]schemas.Row // for each outcome, its new rows as they are stored
	Given     [][]int         // for each row of Added, its index in the outcome's Rows
	Corrected int             // number of rows that got another label or were removed
	// all rows of the outcomes that changed, as they were and as they are
	Before, After []schemas.Row
	// rows that were left out: older than Keep allows, or of an erased owner
	Expired, Blocked int

	Grown  growth.Grown    // what the table has taken from the rows
	Schema *schemas.Schema // of the rows above; nil unless they needed a growth
}

// GrowByOutcomes is Store.AddOutcomes for rows of a growth of the table's schema, which may be nil.
func (im *Importer) GrowByOutcomes(
	g *growth.Growth, outcomes []Outcome, replace bool, at time.Time,
) (Taken, error) {
	tx, err := im.table.Edit(context.Background())
	if err != nil {
		return Taken{}, err
	}
	defer tx.Abort()
	plan := &feedbackPlan{shares: usualShares(tx.Base())}
	if outcomes, err = admitOutcomes(tx, g, outcomes, &plan.Taken); err == nil {
		plan.schema, plan.keys = tx.Schema(), newFeedbackKeys(tx)
		defer plan.keys.close()
		err = planOutcomes(tx, plan, outcomes, replace)
	}
	if err == nil && len(plan.writes)+plan.Corrected > 0 {
		tx.LogRows()
		err = writeFeedback(tx, plan, im.table.Policy().Arrival(at))
	} else {
		plan.Grown = nil
	}
	if err != nil {
		return Taken{}, fmt.Errorf("add feedback to %s: %w", im.table.Path(), err)
	}
	return plan.Taken, nil
}

// feedbackPlan is a change of the feedback.
type feedbackPlan struct {
	Taken
	schema  *schemas.Schema
	shares  engine.Shares
	keys    *feedbackKeys
	writes  []feedbackRow
	removed []feedbackRow
}

// feedbackRow is a row of the feedback.
type feedbackRow struct {
	key   engine.FeedbackKey
	place uint64 // of its block; 0 for a new row
	row   schemas.Row
	meta  engine.Meta
}

// itemKey is the key of row i of an outcome, from 0. Keys count the items instead of naming them,
// because they are not encrypted.
func itemKey(id string, i int) engine.FeedbackKey {
	if i > 0 {
		id = fmt.Sprintf("%s#%d", id, i+1)
	}
	return engine.FeedbackKeyOf(id)
}

// admitOutcomes returns copies of the outcomes in the table's schema, which it grows for them. One
// that the gate refuses has no rows.
func admitOutcomes(
	tx *table.Tx, g *growth.Growth, outcomes []Outcome, t *Taken,
) (_ []Outcome, err error) {
	if tx.Schema() == nil {
		return nil, fmt.Errorf("%w; set one first", engine.ErrNoSchema)
	}
	grows := g != nil && (g.Changed() || g.Outdated(tx.Schema()))
	if grows {
		tx.UseSchema(g.Schema())
	}
	gate, seen := tx.NewGate(), map[string]bool{}
	outcomes = slices.Clone(outcomes)
	var rows []schemas.Row
	for i := range outcomes {
		o := &outcomes[i]
		if err := o.check(tx.Schema(), seen); err != nil {
			return nil, err
		}
		if !o.admit(gate) {
			o.Rows = nil
		}
		rows = append(rows, o.Rows...)
	}
	t.Expired, t.Blocked = gate.Expired, gate.Blocked
	if grows {
		t.Grown, err = growSchema(tx, g, rows)
		t.Schema = tx.Schema()
	} else if g != nil {
		t.Grown = g.Grown() // values that count as unknown
	}
	return outcomes, err
}

func planOutcomes(tx *table.Tx, plan *feedbackPlan, outcomes []Outcome, replace bool) error {
	if err := tx.RepairFeedbackIndex(); err != nil {
		return err
	}
	for _, o := range outcomes {
		if o.Rows == nil {
			plan.Added, plan.Given = append(plan.Added, nil), append(plan.Given, nil)
			continue
		}
		given := o.Rows
		known, err := storedFeedback(tx, o.ID, &plan.keys.rows)
		if err == nil {
			o.Rows, err = plan.keys.others(o, known, replace, &plan.Taken)
		}
		if err == nil {
			err = plan.add(o, known, replace)
		}
		if err != nil {
			return err
		}
		plan.noteGiven(given)
	}
	if !replace && len(plan.writes)+plan.Expired+plan.Blocked == 0 {
		return ErrAnswered
	}
	return nil
}

// noteGiven finds the rows that the last outcome has added among its admitted ones. Only these can
// be compared: in the caller's rows, a label may have another number.
func (p *feedbackPlan) noteGiven(admitted []schemas.Row) {
	var given []int
	at := p.schema.LabelPlace()
	for _, added := range p.Added[len(p.Added)-1] {
		given = append(given,
			slices.IndexFunc(admitted, func(r schemas.Row) bool { return r[at] == added[at] }))
	}
	p.Given = append(p.Given, given)
}

// check returns an error for an outcome that cannot be stored. It adds its id to seen.
func (o *Outcome) check(schema *schemas.Schema, seen map[string]bool) error {
	switch {
	case o.ID == "":
		return errors.New("the prediction has no id")
	case seen[o.ID]:
		return fmt.Errorf("two outcomes for %s", o.ID)
	case len(o.Rows) == 0 || len(o.Rows) > 1 && !o.Basket:
		return fmt.Errorf("%d rows for %s, want one, or a basket", len(o.Rows), o.ID)
	}
	seen[o.ID] = true
	for _, row := range o.Rows {
		if err := schema.Check(row); err != nil {
			return err
		}
	}
	return nil
}

// storedFeedback returns the stored rows of an outcome. rows keeps the last block between calls.
func storedFeedback(tx *table.Tx, id string, rows *engine.Rows) (known []feedbackRow, err error) {
	for {
		key := itemKey(id, len(known))
		i, err := tx.FindFeedback(key, rows)
		if err != nil || i < 0 {
			return known, err
		}
		known = append(known, feedbackRow{key, rows.Place(), slices.Clone(rows.Row(i)),
			rows.Meta[i]})
	}
}

// add plans the way from the known rows of an outcome to the wanted ones.
func (p *feedbackPlan) add(o Outcome, known []feedbackRow, replace bool) error {
	at, meta := p.schema.LabelPlace(), engine.Meta{}
	var inputs schemas.Row
	var labels []float64
	if len(o.Rows) > 0 { // else other rows have their keys
		inputs = o.Rows[0]
	}
	for _, a := range known {
		inputs, meta = a.row, a.meta
		if !replace {
			labels = append(labels, a.row[at])
		}
	}
	for _, row := range o.Rows {
		if !slices.Contains(labels, row[at]) {
			labels = append(labels, row[at])
		}
	}
	if len(labels) > 1 && !o.Basket {
		return ErrAnswered
	}
	var added, after []schemas.Row
	corrected := p.Corrected
	for i, label := range labels {
		a := feedbackRow{key: itemKey(o.ID, i), row: slices.Clone(inputs), meta: meta}
		a.row[at], after = label, append(after, a.row)
		a.meta.Part = p.partOf(o.ID, a.row, i, known)
		switch {
		case i >= len(known):
			added = append(added, a.row)
		case known[i].row[at] != label:
			a.place, p.Corrected = known[i].place, p.Corrected+1
		default:
			continue
		}
		p.writes = append(p.writes, a)
	}
	surplus := known[min(len(labels), len(known)):]
	p.Added, p.removed = append(p.Added, added), append(p.removed, surplus...)
	if p.Corrected += len(surplus); p.Corrected > corrected || len(added) > 0 {
		for _, a := range known {
			p.Before = append(p.Before, a.row)
		}
		p.After = append(p.After, after...)
	}
	return nil
}

// writeFeedback changes the feedback and commits.
func writeFeedback(tx *table.Tx, p *feedbackPlan, at time.Time) error {
	tx.UseReserve() // an outcome cannot be sent again later, and is small
	tx.AllowJournal(len(p.writes))
	edits := map[uint64]map[engine.FeedbackKey]feedbackRow{} // by place; a nil row is removed
	for _, a := range p.removed {
		a.row = nil
		p.writes = append(p.writes, a)
	}
	for _, a := range p.writes {
		if a.place == 0 {
			continue
		}
		if edits[a.place] == nil {
			edits[a.place] = map[engine.FeedbackKey]feedbackRow{}
		}
		edits[a.place][a.key] = a
	}
	var rows engine.Rows
	for place, edit := range edits {
		if err := correctFeedback(tx, place, edit, &rows); err != nil {
			return err
		}
	}
	if len(p.writes) == 0 { // only rows of other imports were corrected
		return tx.Commit()
	}
	to := feedbackAppender(tx)
	to.Now, to.Import.Time = at.Unix(), at.UTC()
	for _, a := range p.writes {
		if err := p.write(to, a); err != nil {
			return err
		}
	}
	if err := p.keys.flush(); err != nil {
		return err
	}
	return tx.Commit()
}

// write appends a row if it is new, and adds its key to the index. The key of a corrected row is
// new if it includes the label.
func (p *feedbackPlan) write(to *engine.Appender, a feedbackRow) error {
	if a.row == nil {
		return nil
	}
	first, err := p.keys.first(a.row)
	if err != nil {
		return err
	}
	a.meta.FirstSeen = cmp.Or(first, a.meta.FirstSeen, to.Now)
	if a.place == 0 {
		if a.place, err = to.AddFeedback(a.row, a.meta, a.key); err != nil {
			return err
		}
	}
	return p.keys.note(a.row, a.place, a.meta.FirstSeen)
}

// correctFeedback replaces and removes rows of a block by their feedback keys.
func correctFeedback(
	tx *table.Tx, place uint64, edit map[engine.FeedbackKey]feedbackRow, rows *engine.Rows,
) error {
	if err := tx.Read(place, rows); err != nil {
		return err
	}
	rows.DeleteFunc(func(i int) bool {
		a, edited := edit[rows.FeedbackKey(i)]
		if a.row != nil {
			copy(rows.Row(i), a.row)
			rows.Meta[i].Part = a.meta.Part
		}
		return edited && a.row == nil
	})
	return tx.Rewrite(rows)
}

func (o *Outcome) timing() forget.Timing {
	switch {
	case o.Undated:
		return forget.Undated
	case o.Zoneless:
		return forget.Zoneless
	}
	return forget.Exact
}

// admit reports whether an outcome may be stored. It gives the outcome copies of its rows, which
// the gate may have edited.
func (o *Outcome) admit(gate *forget.Gate) (admitted bool) {
	o.Rows = slices.Clone(o.Rows)
	for i := range o.Rows {
		o.Rows[i] = slices.Clone(o.Rows[i])
		admitted = gate.Admit(o.Rows[i], o.timing()) // they differ only in their labels
	}
	return admitted
}

// feedbackAppender returns the appender for the import that holds feedback, which it makes if need
// be.
func feedbackAppender(tx *table.Tx) (a *engine.Appender) {
	if r := tx.Base().Feedback(); r != nil {
		a = tx.AppendTo(r.ID)
	} else {
		a = tx.NewImport(engine.FeedbackID, engine.Shares{})
	}
	a.Import.Feedback, a.Import.ByKey, a.Import.Shares = true, true, usualShares(tx.Base())
	return a
}

// usualShares returns the shares by which most imports were split into rows to train on and rows to
// validate on. Of equally many it takes the later ones.
func usualShares(st *engine.State) engine.Shares {
	usual, uses := engine.DefaultShares(), map[engine.Shares]int{}
	for _, r := range st.Imports {
		switch s := r.Shares; {
		case s.Train == 0 || s.Validation == 0 || r.File == engine.RecoveredFile:
		case !r.Feedback:
			if uses[s]++; uses[s] >= uses[usual] {
				usual = s
			}
		case len(uses) == 0: // it remembers those of imports that are gone
			usual = s
		}
	}
	return usual
}

// partOf returns the part for a row of the outcome with an id. known are the outcome's stored rows,
// and the row is to be number i among them. A stored label keeps its part, wherever a correction
// moves it, and so does a stored row whose label is corrected. A new row is split by its key, as in
// an import. Without one it follows the outcome's id, so a basket stays together.
func (p *feedbackPlan) partOf(id string, row schemas.Row, i int, known []feedbackRow) engine.Part {
	at := p.schema.LabelPlace()
	k := slices.IndexFunc(known, func(a feedbackRow) bool { return a.row[at] == row[at] })
	if k >= 0 {
		return known[k].meta.Part
	}
	if i < len(known) {
		return known[i].meta.Part
	}
	if p.keys.keys != nil {
		if key, ok := table.RowKey(p.keys.keys, row); ok {
			return engine.PartOfHash(p.shares, key.High)
		}
	}
	if len(known) > 0 {
		return known[0].meta.Part
	}
	return engine.PartOfRow(p.shares, engine.FeedbackID+"|"+id, 1)
}
