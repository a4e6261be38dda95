package ingest

import (
	"cmp"
	"context"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/keyindex"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// effects describes what the planner has done to the paired rows.
type effects struct {
	replacements int  // rows that have other values, or a new retention period
	adopted      bool // whether any row's origin or aliases have changed

	// These hold the changed rows that the check needs.
	corrected    rowSet // a time, an input or the outcome differs
	undone       rowSet // such a value was there before
	contradicted rowSet // the customer or most inputs differ
	otherSales   rowSet // there are several signs of another sale
}

// update is an incoming row with the stored row that it changes.
type update struct {
	ref  rowRef
	n    int
	line records.Line
}

// updateUnequal rewrites the paired rows that differ. It works in batches, each of which reads the
// incoming rows and then the stored rows in order.
func (p *planner) updateUnequal(ctx context.Context) error {
	p.effects = effects{corrected: rowSet{}, undone: rowSet{}, contradicted: rowSet{},
		otherSales: rowSet{}}
	var batch []update
	err := p.unequal.Each(func(r *sorter.Record) (err error) {
		ref := rowRef(r[0])
		if len(batch)*(p.tx.Shape().Width()+valuesPerLine) >= loadValues &&
			ref.place() != batch[len(batch)-1].ref.place() {
			err = cmp.Or(ctx.Err(), p.applyUpdates(batch))
			batch = batch[:0]
		}
		batch = append(batch, update{ref: ref, n: int(r[1])})
		return err
	})
	if err != nil {
		return err
	}
	return p.applyUpdates(batch)
}

func (p *planner) applyUpdates(batch []update) error {
	slices.SortFunc(batch, func(a, b update) int { return cmp.Compare(a.n, b.n) })
	for i := range batch {
		line, err := p.in.line(batch[i].n)
		if err != nil {
			return err
		}
		batch[i].line = records.Line{Row: slices.Clone(line.Row), Aliases: line.Aliases,
			Posted: p.src.batch}
	}
	slices.SortFunc(batch, func(a, b update) int { return cmp.Compare(a.ref, b.ref) })
	var rows engine.Rows
	for len(batch) > 0 {
		place := batch[0].ref.place()
		if err := p.tx.Read(place, &rows); err != nil {
			return err
		}
		own := p.tx.Base().Import(p.tx.Block(place).ImportID)
		changed := false
		for ; len(batch) > 0 && batch[0].ref.place() == place; batch = batch[1:] {
			wrote, err := p.updateRow(&batch[0], &rows, own)
			if err != nil {
				return err
			}
			changed = changed || wrote
		}
		if changed {
			if err := p.tx.Rewrite(&rows); err != nil {
				return err
			}
		}
	}
	return nil
}

// updateRow merges an incoming row into its stored row, and reports whether that changed. The row
// keeps its import, its split and its first period.
func (p *planner) updateRow(u *update, rows *engine.Rows, own *engine.ImportRecord) (bool, error) {
	m := &rows.Meta[u.ref.index()]
	stored := records.Line{Row: rows.Row(u.ref.index()), Aliases: m.Aliases,
		Posted: engine.OriginOf(m).IsPosted(own)}
	after := &u.line
	reportsLabel := p.report == nil || p.report.Labelled(after.Row)
	if p.events || p.repeat {
		reportsLabel = reportsLabel && !p.layout.OtherOutcome(stored.Row, after.Row)
		p.layout.Complete(after, stored)
	} else {
		p.noteSigns(u.ref, &stored, after)
		p.in.fillAbsent(u.n, after.Row, stored.Row)
		p.layout.Update(after, stored)
	}
	if p.events && p.isErasedEvent(stored.Row, after.Row, m) {
		return false, nil
	}
	newAliases := after.Aliases != m.Aliases
	p.adopted = p.adopted || newAliases
	m.Aliases = after.Aliases
	staysExpired := p.events && m.Hidden&table.HiddenExpired != 0 && !p.revives(stored.Row, m)
	if staysExpired || p.allValues.equal(stored.Row, after.Row) {
		return reportsLabel && p.repeatRow(stored.Row, m) || newAliases, nil
	}

	p.replacements++
	p.changed.replace(u.n, stored.Row, after.Row)
	p.corrections.observe(rows.Place(), stored.Row, after.Row)
	if p.replaced != nil {
		p.replaced(slices.Clone(stored.Row), after.Row, m.Hidden != 0)
	}
	if !stored.Posted && p.layout.Undoes(stored.Row, after.Row) {
		p.undone.add(u.ref)
	}
	if p.layout.Corrects(stored.Row, after.Row) {
		p.corrected.add(u.ref)
	}
	p.restamp(stored.Row, after.Row, m, reportsLabel, p.corrected.has(u.ref) && !p.events)
	gainsKey := p.index != nil && p.layout.KindOf(stored.Row) != records.Key
	copy(stored.Row, after.Row)
	// markPaired indexes the row for a named source.
	if gainsKey && p.source <= records.DefaultSource {
		return true, p.index.Note(table.KeyOf(p.layout.Of(after.Row)), rows.Place(), m.FirstSeen)
	}
	return true, nil
}

func (p *planner) noteSigns(ref rowRef, stored, incoming *records.Line) {
	if p.onlyAdds || p.layout.KindOf(stored.Row) < records.Order {
		return // these rows were paired because nothing tells them apart
	}
	signs := p.layout.Differences(stored, incoming)
	if signs.Contradict() {
		p.contradicted.add(ref)
	}
	if signs.Several() {
		p.otherSales.add(ref)
	}
}

// isErasedEvent reports whether an erasure covers a stored event, or would once it has the values
// of its copy. The gate has judged only the copy, which may have a later time if the table has a
// key.
func (p *planner) isErasedEvent(stored, completed schemas.Row, m *engine.Meta) bool {
	if p.isErased == nil {
		p.isErased = p.tx.Erased()
	}
	return m.Hidden&table.HiddenErased != 0 || p.isErased(stored, m) || p.isErased(completed, m)
}

// restamp updates the metadata of a row whose values change. A correction resets the arrival time,
// because the row may now have a time after its old arrival, and would then expire early. A row
// that only gains ids keeps its arrival.
func (p *planner) restamp(before, after schemas.Row, m *engine.Meta, reportsLabel, corrected bool) {
	switch {
	case !reportsLabel: // the stored label was not reported again
		m.Waiting = m.Waiting || p.report != nil && !p.report.Mature(after, m.Arrived)
	case corrected:
		m.Arrived = p.now
		m.Hidden = 0
		p.report.Replace(before, after, m, p.tx.Schema().LabelPlace())
	default:
		if p.revives(before, m) {
			m.Arrived = p.now
			m.Hidden &^= table.HiddenExpired
		}
		p.report.Repeat(after, m, p.now)
	}
}

// repeatRow records that a stored row was reported again with the same values. It reports whether
// it changed m.
func (p *planner) repeatRow(row schemas.Row, m *engine.Meta) bool {
	if p.repeat && p.src.batch {
		return false
	}
	if !p.revives(row, m) {
		return p.report.Repeat(row, m, p.now)
	}
	p.replacements++
	if p.replaced != nil {
		p.replaced(nil, slices.Clone(row), true)
	}
	m.Arrived = p.now
	m.Hidden &^= table.HiddenExpired
	p.report.Repeat(row, m, p.now)
	return true
}

// revives reports whether importing an expired row again makes it usable. This is true for a row
// without a time and for a guest's event, because their age is measured from their arrival.
func (p *planner) revives(row schemas.Row, m *engine.Meta) bool {
	if m.Hidden&table.HiddenExpired == 0 {
		return false
	}
	_, dated := forget.TimesOf(p.tx.Schema()).Of(row, m.Arrived)
	return !dated || forget.VisitorsOf(p.tx.Schema()).Guest(row)
}

// markPaired records that the file contained the paired rows, and has reported the equal ones
// again.
func (p *planner) markPaired(ctx context.Context) error {
	var rows engine.Rows
	for place := range placesOf(p.paired) {
		if err := cmp.Or(ctx.Err(), p.tx.Read(place, &rows)); err != nil {
			return err
		}
		rewrite := false
		for i := range rows.Meta {
			if p.equal[place].has(i) && p.repeatRow(rows.Row(i), &rows.Meta[i]) {
				rewrite = true
			}
		}
		adopted, err := p.adopt(&rows)
		switch {
		case err != nil:
		case rewrite:
			err = p.tx.Rewrite(&rows)
		case adopted:
			err = p.tx.Hide(&rows)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adopt gives the paired rows of a block the file's source and import. A batch changes no origin.
func (p *planner) adopt(rows *engine.Rows) (changed bool, err error) {
	if p.src.batch {
		return false, nil
	}
	paired := p.paired[rows.Place()]
	own := p.tx.Base().Import(p.tx.Block(rows.Place()).ImportID).Order
	adopted := map[engine.Origin]engine.Origin{}
	for i := range rows.Meta {
		if !paired.has(i) {
			continue
		}
		m := &rows.Meta[i]
		before := engine.OriginOf(m)
		after, known := adopted[before]
		if !known {
			after = engine.WithImports(p.source, append(before.Imports(own), p.holder), own)
			adopted[before] = after
		}
		engine.SetOrigin(m, after)
		changed = changed || after != before
		if p.index != nil && p.source > records.DefaultSource && before.Source() != p.source {
			key := table.IndexKey(table.KeyOf(p.layout.Of(rows.Row(i))), p.source)
			if err := p.index.Note(key, rows.Place(), m.FirstSeen); err != nil {
				return false, err
			}
		}
	}
	p.adopted = p.adopted || changed
	return changed, nil
}

// appendFresh adds the rows that the table does not have. `split` gives a row's split, unless its
// key, group or period decides that.
func (p *planner) appendFresh(
	ctx context.Context, to *engine.Appender, split func(n int, staged *engine.Meta) engine.Part,
) error {
	origin := engine.NewOrigin(p.source)
	validates := !p.mostlyNew()
	add := func(n int, firstSeen int64) error {
		row, staged, err := p.in.row(n)
		if err != nil {
			return err
		}
		line := records.Line{Row: row, Aliases: staged.Aliases}
		if named := p.customers[n]; named != nil {
			p.layout.TakeCustomer(&line, *named)
		}
		if validates {
			p.changed.add(n, row)
		}
		m := engine.Meta{Aliases: line.Aliases, FirstSeen: firstSeen}
		engine.SetOrigin(&m, origin)
		if p.index != nil {
			return p.index.Append(to, row, m)
		}
		m.Part = split(n, staged)
		_, err = to.Add(row, m)
		return err
	}
	next := 0
	// addUpTo adds the fresh rows up to row `last`, whose key was first seen at the given time, or
	// never.
	addUpTo := func(last int, firstSeen int64) (err error) {
		for ; next <= last && err == nil; next++ {
			switch {
			case p.settled.has(next):
			case next == last:
				err = add(next, firstSeen)
			default:
				err = cmp.Or(ctx.Err(), add(next, 0))
			}
		}
		return err
	}
	err := p.firstSeen.Each(func(r *sorter.Record) error { return addUpTo(int(r[0]), int64(r[2])) })
	if err != nil {
		return err
	}
	return addUpTo(p.in.count-1, 0)
}

// keepStaged reports whether the staged blocks of a file can be stored as they are, and if so
// indexes their keys.
func (p *planner) keepStaged(file *stagedRows) (bool, error) {
	if p.fresh < p.in.count || len(p.customers) > 0 || p.firstSeen.Len() > 0 {
		return false, nil
	}
	if p.index == nil {
		return true, nil
	}
	first, err := p.index.FirstSeenOfNew(file.to.Now)
	if err != nil || first != file.to.Now {
		return false, err
	}
	return true, p.index.Add(p.in.count, func(add func(keyindex.Entry) error) error {
		return p.byKey.Each(func(r *sorter.Record) error {
			l := (*line)(r)
			if l.is(isStored) || l.number() >= p.in.count {
				return nil
			}
			key, _ := table.SplitKey(r[lineRecord], r[lineOrder])
			place, _ := file.find(l.number())
			return add(keyindex.Entry{Key: table.IndexKey(key, p.source), Place: place,
				First: first})
		})
	})
}

// finish writes the key index, remembers the source, and destroys the rows that the file removes.
// Call it after the fresh rows have been added.
func (p *planner) finish(ctx context.Context) error {
	if p.index != nil {
		if err := p.index.Flush(); err != nil {
			return err
		}
	}
	removes := !p.onlyAdds &&
		(p.src.Replace || p.exports == records.Complete && p.topLevel() >= byDay)
	if err := p.tx.NoteSource(p.source, p.src.Exports, removes); err != nil {
		return err
	}
	places := slices.Collect(placesOf(p.removed, p.erased))
	if len(places) == 0 {
		return nil
	}
	p.tx.SetErasure(false)
	if len(p.erased) > 0 {
		if err := p.tx.EraseLate(); err != nil {
			return err
		}
	}
	return p.tx.DestroyAt(ctx, places,
		func(place uint64, i int) bool { return p.removed[place].has(i) || p.erased[place].has(i) })
}
