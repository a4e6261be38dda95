package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// ErrAnswered means that the store already has the outcome of a prediction.
var ErrAnswered = errors.New("the outcome of this prediction is already known")

// Outcome is the ground truth for one row of a prediction request.
type Outcome struct {
	ID string // identifies the prediction request and the row within that request
	// Rows holds the row with its label. If the outcome is a set of items (a basket), it holds one
	// copy of the row per item, and only the labels differ.
	Rows   []schemas.Row
	Basket bool // the outcome is a set of items, and more may be added later
	// Undated is true if the row's real timestamp is unknown, because the client left it out. If
	// the row's owner has been erased, such a row is treated as older than the erasure.
	Undated bool
	// Zoneless is true if the row's timestamp had no time zone. This matters if the row's owner has
	// been erased: the timestamp may be a local time, so the row may predate the erasure even if it
	// looks newer.
	Zoneless bool
	// Offsets holds the lowest and the highest offset from UTC with which the request wrote its times,
	// in seconds. They differ if the times span a change to or from summer time.
	Offsets [2]int32
	// Predicted is the Unix time of the prediction, or 0 if it is not known.
	Predicted int64
	// Resent is true if the client sent the inputs again. A row without ids then needs its own time.
	Resent bool
	// Aliases lists the further ids under which an erasure finds the row's owner.
	Aliases records.Aliases

	// needsTime is true if no export could find the row, because its time is not known.
	needsTime bool
	// guessed is true if a row without a key has the time of its prediction.
	guessed bool
}

// Taken describes the changes made by QueueOutcomes.
type Taken struct {
	Added     [][]schemas.Row // the rows that were added for each outcome, as stored
	Given     [][]int         // for each row in `Added`, its original index in Outcome.Rows
	Corrected int             // number of rows that were relabelled or removed
	// Before holds the old rows of the outcomes that the call changed, and After holds their new
	// rows. Both include all rows of those outcomes.
	Before, After []schemas.Row
	// Expired counts the rows that were skipped because they are older than the retention period.
	// Blocked counts those that were skipped because their row owner was erased.
	Expired, Blocked int
	// Under the schema's label delay, Waiting counts the outcomes that were reported too early to be
	// final. Matured counts the stored rows whose labels became final.
	Waiting, Matured int

	Grown growth.Grown // what the rows added to the table's schema
	// Schema is the schema of the rows in the fields `Added`, `Before` and `After`. It is set in
	// only two cases: the rows extended the table's schema, or they had to be converted because a
	// category had been removed from the table.
	Schema *schemas.Schema
}

// QueueOutcomes stores the outcomes of predictions. See store.Store.QueueOutcomes.
func (im *Importer) QueueOutcomes(
	g *growth.Growth, outcomes []Outcome, replace bool, at time.Time, stored func(Taken),
) (wait func() (Taken, error)) {
	tx, err := im.table.Join(context.Background())
	if err != nil {
		return func() (Taken, error) { return Taken{}, err }
	}
	defer tx.Abort()
	at = im.table.Policy().Arrival(at)
	plan := &feedbackPlan{shares: usualShares(tx.Base())}
	if outcomes, err = admitOutcomes(tx, g, outcomes, at, &plan.Taken); err == nil {
		plan.schema, plan.keys = tx.Schema(), newFeedbackKeys(tx, at.Unix())
		defer plan.keys.close()
		err = planOutcomes(tx, plan, outcomes, replace)
	}
	if err == nil && plan.hasChanges() {
		tx.LogRows()
		plan.Matured = plan.keys.report.Matured()
		tx.OnPublish(func() { stored(plan.Taken) })
		plan.notes = clockNotes(tx.Schema(), outcomes)
		err = writeFeedback(tx, plan, at)
	} else {
		plan.Grown = nil
	}
	return func() (Taken, error) {
		// Even ErrAnswered must wait, because it may rest on a queued outcome.
		if err := cmp.Or(tx.Wait(), err); err != nil {
			return Taken{}, fmt.Errorf("add feedback to %s: %w", im.table.Path(), err)
		}
		return plan.Taken, nil
	}
}

// feedbackPlan holds the planned changes to a table's feedback rows.
type feedbackPlan struct {
	Taken
	schema  *schemas.Schema
	shares  engine.Shares
	keys    *feedbackKeys
	writes  []feedbackRow
	removed []feedbackRow
	notes   validate.Notes
}

func (p *feedbackPlan) hasChanges() bool {
	return len(p.writes)+p.Corrected > 0 || p.keys.claimed || p.keys.report.HasChanges()
}

// labelPlace locates the label in a row. A text takes many values.
type labelPlace struct{ from, to int }

func labelOf(s *schemas.Schema) (at labelPlace) {
	at.from, at.to = s.Place(s.Label)
	return at
}

func (at labelPlace) same(a, b schemas.Row) bool {
	return slices.Equal(a[at.from:at.to], b[at.from:at.to])
}

func (at labelPlace) copy(into, from schemas.Row) { copy(into[at.from:at.to], from[at.from:at.to]) }

// feedbackRow is a stored or planned feedback row.
type feedbackRow struct {
	key   engine.FeedbackKey
	place uint64 // sequence number of the row's block; 0 for a new row
	row   schemas.Row
	meta  engine.Meta
}

// itemKey returns the feedback index key for row i of an outcome, where i starts at 0. An outcome
// that is a set of items has one row per item. Index keys are not encrypted, so the key is derived
// from the item's position and not from its name.
func itemKey(id string, i int) engine.FeedbackKey {
	if i > 0 {
		id = fmt.Sprintf("%s#%d", id, i+1)
	}
	return engine.FeedbackKeyOf(id)
}

// admitOutcomes returns copies of the outcomes converted to the table's schema, and extends the
// schema if necessary. An outcome that is expired or blocked by a tombstone is returned without
// rows. A row without a time gets one if it needs one.
func admitOutcomes(
	tx *table.Tx, g *growth.Growth, outcomes []Outcome, arrived time.Time, t *Taken,
) (_ []Outcome, err error) {
	if tx.Schema() == nil {
		return nil, fmt.Errorf("%w; set one first", engine.ErrNoSchema)
	}
	grows := g != nil && (g.Changed() || g.Outdated(tx.Schema()))
	if grows {
		tx.UseSchema(g.Schema())
	}
	gate, seen := tx.NewGate(records.Loose), map[string]bool{}
	layout := records.NewLayout(tx.Schema())
	outcomes = slices.Clone(outcomes)
	counts := sync.OnceValues(func() (bool, error) { return countsTime(tx, layout) })
	var rows []schemas.Row
	for i := range outcomes {
		o := &outcomes[i]
		if err := o.check(tx.Schema(), seen); err != nil {
			return nil, err
		}
		if err := o.dateByPrediction(tx.Schema(), layout, counts); err != nil {
			return nil, err
		}
		if !o.admit(gate, tx.Schema()) {
			o.Rows = nil
		}
		rows = append(rows, o.Rows...)
	}
	// The gate must not see these times, which would make a row look newer than an erasure.
	if err := dateByTable(tx, rows, arrived.Unix()); err != nil {
		return nil, err
	}
	t.Expired, t.Blocked = gate.Expired, gate.Blocked
	if grows {
		t.Grown, err = growSchema(tx, g, rows)
		t.Schema = tx.Schema()
	} else if g != nil {
		// The schema does not change, but the caller still needs the report of unknown values that
		// were read as missing.
		t.Grown = g.Grown()
	}
	return outcomes, err
}

func planOutcomes(tx *table.Tx, plan *feedbackPlan, outcomes []Outcome, replace bool) error {
	if err := tx.RepairFeedbackIndex(); err != nil {
		return err
	}
	if err := useLocalTimes(tx, outcomes); err != nil {
		return err
	}
	for _, o := range outcomes {
		if o.Rows == nil {
			plan.Added, plan.Given = append(plan.Added, nil), append(plan.Given, nil)
			continue
		}
		given := o.Rows
		known, err := storedFeedback(tx, o.ID, &plan.keys.rows)
		if err == nil && o.needsTime && len(known) == 0 {
			err = errNeedsTime(tx.Schema())
		}
		if err == nil {
			o.Rows, err = plan.keys.others(&o, known, replace, &plan.Taken)
		}
		if err == nil {
			err = plan.add(o, known, replace)
		}
		if err != nil {
			return err
		}
		plan.noteGiven(given)
	}
	if !replace && !plan.hasChanges() && !plan.keys.foundSale && plan.Expired+plan.Blocked == 0 {
		return ErrAnswered
	}
	return nil
}

// noteGiven updates p.Given for the outcome that was planned last. For each row that the plan adds,
// it records the index of the row with the same label in `admitted`.
//
// `admitted` must hold the outcome's rows after conversion to the table's schema, because
// conversion may renumber the label's categories.
func (p *feedbackPlan) noteGiven(admitted []schemas.Row) {
	var given []int
	at := labelOf(p.schema)
	for _, added := range p.Added[len(p.Added)-1] {
		given = append(given,
			slices.IndexFunc(admitted, func(r schemas.Row) bool { return at.same(r, added) }))
	}
	p.Given = append(p.Given, given)
}

// check returns an error if the outcome cannot be stored. It adds the outcome's ID to `seen`, to
// detect duplicates.
func (o *Outcome) check(schema *schemas.Schema, seen map[string]bool) error {
	switch {
	case o.ID == "":
		return errors.New("the prediction has no id")
	case seen[o.ID]:
		return fmt.Errorf("two outcomes for prediction %s; expected only one", o.ID)
	case len(o.Rows) == 0 || len(o.Rows) > 1 && !o.Basket:
		return fmt.Errorf("the outcome has %d rows for prediction %s; expected one row, or a basket "+
			"of items", len(o.Rows), o.ID)
	}
	seen[o.ID] = true
	for _, row := range o.Rows {
		if err := schema.Check(row); err != nil {
			return err
		}
	}
	return nil
}

// storedFeedback returns the feedback rows that are stored for the outcome with the given id.
// `rows` caches the most recently read block between calls.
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

// add plans the writes and removals that turn the stored rows of an outcome (known) into the rows
// of the new outcome o.
func (p *feedbackPlan) add(o Outcome, known []feedbackRow, replace bool) error {
	at, meta := labelOf(p.schema), engine.Meta{Aliases: o.Aliases}
	var inputs schemas.Row
	var labels []schemas.Row // a row with each distinct label
	report, now := p.keys.report, p.keys.now
	// An outcome that was reported before its label delay may still change.
	if len(known) > 0 && !o.Basket && report.Provisional(known[0].row, &known[0].meta) {
		replace = true
	}
	// o.Rows is empty if every row was dropped because the table already has another row with the
	// same key.
	if len(o.Rows) > 0 {
		inputs = o.Rows[0]
	}
	for _, a := range known {
		inputs, meta = a.row, a.meta
		if !replace {
			labels = append(labels, a.row)
		}
	}
	for _, row := range o.Rows {
		if !slices.ContainsFunc(labels, func(other schemas.Row) bool { return at.same(other, row) }) {
			labels = append(labels, row)
		}
	}
	if len(labels) > 1 && !o.Basket {
		return ErrAnswered
	}
	if report != nil && len(o.Rows) > 0 && report.Due(inputs) > now {
		p.Waiting++
	}
	var added, after []schemas.Row
	corrected := p.Corrected
	for i, label := range labels {
		a := feedbackRow{key: itemKey(o.ID, i), row: slices.Clone(inputs), meta: meta}
		at.copy(a.row, label)
		after = append(after, a.row)
		a.meta.Part = p.partOf(o.ID, a.row, i, known)
		confirmed := i < len(known) && report.Repeat(a.row, &a.meta, now)
		switch {
		case i >= len(known) && report != nil && report.Delayed():
			added, a.meta.Arrived = append(added, a.row), now
		case i >= len(known):
			added = append(added, a.row)
		case !at.same(known[i].row, label):
			a.place, p.Corrected = known[i].place, p.Corrected+1
		case confirmed:
			a.place = known[i].place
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

// writeFeedback applies the plan and commits.
func writeFeedback(tx *table.Tx, p *feedbackPlan, at time.Time) error {
	// Feedback may use the reserved disk space, because outcomes are small and cannot be sent again
	// later.
	tx.UseReserve()
	tx.AllowJournal(len(p.writes))
	// Group the changes to stored rows by block. A removal is represented as a change with a nil
	// row.
	edits := map[uint64]map[engine.FeedbackKey]feedbackRow{}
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
	// No feedback rows need writing. The outcomes only corrected the labels of rows in other
	// imports.
	if len(p.writes) == 0 {
		return tx.Commit()
	}
	to := feedbackAppender(tx)
	to.Now, to.Import.Time = at.Unix(), at.UTC()
	to.Import.Notes = to.Import.Notes.With(p.notes, to.Now)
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

// write appends a feedback row to the table if the row is new. It then adds the row to the table's
// key index, even if the row is only a correction. The label may be a key column, so correcting the
// label can change the row's key.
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

// correctFeedback rewrites a block with corrected feedback rows. `edit` maps the feedback key of
// each affected row to its replacement. If a replacement has a nil row, the stored row is removed.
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
			m := &rows.Meta[i]
			m.Part, m.Arrived, m.Waiting, m.Matured = a.meta.Part, a.meta.Arrived, a.meta.Waiting,
				a.meta.Matured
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

// admit reports whether an outcome may be stored, which means that it has not expired and is not
// blocked by a tombstone. It replaces o.Rows with copies, because Gate.Admit may modify the rows.
func (o *Outcome) admit(gate *forget.Gate, s *schemas.Schema) bool {
	layout := records.NewLayout(s)
	var admitted []schemas.Row
	for _, row := range o.Rows {
		row = slices.Clone(row)
		if !gate.Admit(row, o.Aliases, o.timing()) {
			continue
		}
		if layout.KindOf(row).HasID() || !layout.LacksCustomer(row) || !gate.BlocksSale(row, s) {
			admitted = append(admitted, row)
		}
	}
	complete := len(admitted) == len(o.Rows)
	o.Rows = admitted
	return complete
}

// feedbackAppender returns an appender for the import that holds feedback. It creates that import
// if necessary.
func feedbackAppender(tx *table.Tx) (a *engine.Appender) {
	if r := tx.Base().Feedback(); r != nil {
		a = tx.AppendTo(r.ID)
	} else {
		a = tx.NewImport(engine.FeedbackID, engine.Shares{})
	}
	a.Import.Feedback, a.Import.ByKey, a.Import.Shares = true, true, usualShares(tx.Base())
	a.Import.ByPeriod = tx.SplitsByPeriod() &&
		(a.Import.Shares == engine.DefaultShares() || a.Import.Shares == engine.SharesFor(tx.Schema()))
	return a
}

// usualShares returns the proportions in which feedback rows are divided into training, validation
// and test rows. It picks the most common proportions among the table's imports, and prefers the
// later import on a tie. It ignores imports whose training or validation proportion is 0.
func usualShares(st *engine.State) engine.Shares {
	usual, uses := engine.SharesFor(st.Schema), map[engine.Shares]int{}
	for _, r := range st.Imports {
		switch s := r.Shares; {
		case s.Train == 0 || s.Validation == 0 || r.File == engine.RecoveredFile:
		case !r.Feedback:
			if uses[s]++; uses[s] >= uses[usual] {
				usual = s
			}
		// r is the import that holds feedback. No ordinary import has supplied usable proportions
		// so far, so keep those of r.
		case len(uses) == 0:
			usual = s
		}
	}
	return usual
}

// partOf returns the split for row i of the outcome with the given id. `known` holds the rows that
// are already stored for this outcome. The first rule that applies decides:
//
//   - If a stored row has the same label, that row's split is used, whatever its position.
//   - If the row replaces the stored row at position i, that row's split is used.
//   - If the table has key columns and the row has a key, the split is derived from the key, as in
//     an import.
//   - Otherwise all rows of the outcome share one split, which is derived from the outcome's id.
func (p *feedbackPlan) partOf(id string, row schemas.Row, i int, known []feedbackRow) engine.Part {
	at := labelOf(p.schema)
	k := slices.IndexFunc(known, func(a feedbackRow) bool { return at.same(a.row, row) })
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
