package ingest

import (
	"cmp"
	"context"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// planner applies the import rule to the rows of one file or batch, whatever identifies the table's
// records. docs/reference/imports.md states the rule. The planner works in a transaction that holds
// the edit lock, in these steps:
//
//	match    plan_lines.go     describe the incoming and the stored rows, and sort them by record
//	         plan_join.go      pair the equal rows of each record
//	         plan_records.go   pair the other rows, and find those that the file lacks
//	         plan_vague.go     pair the posted rows whose time says little more than their day
//	         shiftedrows.go    refuse a file that has stored rows under other times
//	update   plan_apply.go     rewrite the stored rows that have changed
//	check    refusal.go        refuse a file whose meaning is not clear
//	finish   plan_apply.go     add the new rows, and destroy the removed ones
//
// Rows are matched by an external sort of their hashes, so the planner needs a few bits of memory
// for each row. It reads only the blocks of the file's period, and those that the key index names.
type planner struct {
	tx     *table.Tx
	src    *Source
	in     *incoming
	gate   *forget.Gate
	layout *records.Layout
	hasher *rowHasher          // of the columns that the file has
	absent []string            // the columns that all incoming rows lack
	now    int64               // Unix time
	report *engine.LabelReport // nil if no row can wait
	index  *table.KeyIndex     // nil if the table has no key

	source  records.Source
	sources table.Sources
	// declared is what the owner has said of the source's files, now or earlier. It may be empty.
	declared records.Exports
	// exports is how this file is treated. It is `declared`, unless --replace has to stand in.
	exports records.Exports
	events  bool // the table is an event log
	// onlyAdds is true if no stored row can be absent or contradicted, as in an event log or a
	// batch.
	onlyAdds bool
	// earlier is the import of the same file, or nil.
	earlier *engine.ImportRecord
	// repeat is true if the rows are sent again as they were. They then only supply what the table
	// lacks, so that they undo no later change.
	repeat bool
	// onlyDates is true if the file's times lack a time of day. checkLostTimes sets it.
	onlyDates bool
	zones     fileZones
	// holder is the ImportRecord.Order that repeated rows gain. It is 0 for a batch.
	holder uint64

	allValues *rowHasher
	isErased  table.Predicate // created on first use

	// unknownSales counts the blocked rows without keys that have no tombstone of their own.
	unknownSales forget.Sales

	*matches
	effects
	// replaced, if not nil, is called for each stored row whose values change.
	replaced func(before, after schemas.Row, wasHidden bool)
	// changed collects the numbers that a file adds or replaces, for validation.
	changed     changedValues
	corrections corrections
}

// matches is the result of pairing. Nothing has been written for it yet.
type matches struct {
	settled bitset // the incoming rows that are not added, and the witnesses that have a partner
	exact   bitset // the incoming rows that equal their stored partner
	fresh   int    // number of admitted rows that are not settled
	pairs   int    // number of admitted rows that have a stored partner

	paired  rowSet         // the stored rows that admitted rows repeat
	equal   rowSet         // those that are repeated exactly
	unequal *sorter.Sorter // the others, as (stored row, incoming row)
	lacked  rowSet         // the stored rows that the file should have had
	removed rowSet
	erased  rowSet // the stored rows that turn out to be an erased customer's

	// lackedRecords counts the orders or keys of which the file has no line at all. lacksLines is
	// true if it also lacks other lines.
	lackedRecords int
	lacksLines    bool
	// sourcedPairs counts the pairs whose stored row is not loose, and pairedTimes spans them.
	sourcedPairs int
	pairedTimes  period
	// ambiguous is an import that the file overlaps, although equal rows do not show where. It is
	// usually nil.
	ambiguous *engine.ImportRecord

	// customers holds the record's line for each new row that takes its customer from there.
	customers map[int]*records.Line
	// firstSeen holds (incoming row, 0, time) for the new rows whose key the table had before.
	firstSeen *sorter.Sorter
	// byKey holds the lines of the records with a key, for indexing a file of only new keys.
	byKey *sorter.Sorter
}

func (p *planner) newMatches() *matches {
	return &matches{fresh: p.in.count, paired: rowSet{}, equal: rowSet{}, lacked: rowSet{},
		removed: rowSet{}, erased: rowSet{},
		customers: map[int]*records.Line{}, unequal: p.tx.NewSorter(), firstSeen: p.tx.NewSorter(),
		byKey: p.tx.NewSorter()}
}

func (m *matches) close() {
	m.unequal.Close()
	m.firstSeen.Close()
	m.byKey.Close()
}

// newPlanner returns a planner for rows in the transaction's schema. `absent` lists the columns
// that all rows lack. The caller must close the planner.
func newPlanner(
	ctx context.Context, tx *table.Tx, src *Source, in *incoming, gate *forget.Gate,
	absent []string,
) (_ *planner, err error) {
	s := tx.Schema()
	p := &planner{tx: tx, src: src, in: in, gate: gate, layout: records.NewLayout(s),
		source: src.source(), events: s.Problem() == schemas.Events,
		onlyAdds:    src.batch || s.Problem() == schemas.Events,
		corrections: newCorrections(tx), absent: absent, now: tx.Now().Unix(),
		allValues: newRowHasher(s, func(*schemas.Column) bool { return true }),
		hasher:    newRowHasher(s, func(c *schemas.Column) bool { return !isAmong(absent, c) })}
	if k := schemas.GroupIndex(s); k >= 0 && !s.Keyed() &&
		slices.Contains(absent, s.Columns[k].Name) {
		p.layout = p.layout.UpTo(records.Day)
	}
	if p.sources, err = table.ReadSources(tx.Value); err != nil {
		return nil, err
	}
	p.declared = src.Exports
	if p.declared == "" {
		p.declared = p.sources.Exports[p.source]
	}
	switch p.exports = p.declared; {
	case p.declared != "" || !src.Replace:
	case in.period.dated:
		p.exports = records.Complete
	default: // without days, a correction must not stand for the whole table
		p.exports = records.Orders
	}
	if s.Keyed() {
		if p.index, err = tx.OpenKeyIndex(ctx); err != nil {
			return nil, err
		}
	}
	p.zones = p.newFileZones()
	p.matches = p.newMatches()
	return p, nil
}

func (p *planner) close() {
	p.matches.close()
	if p.index != nil {
		p.index.Close()
	}
}

// run pairs the incoming rows with the stored rows, and updates those. If it returns an error, such
// as a refusal, the transaction must be aborted.
func (p *planner) run(ctx context.Context) error {
	if err := cmp.Or(p.checkSameSource(), p.checkSourceNamed()); err != nil {
		return err
	}
	if err := p.checkLostTimes(ctx); err != nil {
		return err
	}
	if err := p.checkDeclaredRows(ctx); err != nil {
		return err
	}
	if err := p.match(ctx, p.exports == records.Rows && !p.layout.Kind().HasID()); err != nil {
		return err
	}
	if err := cmp.Or(p.dropRemovedSince(), p.blockErasedSales()); err != nil {
		return err
	}
	// An update would overwrite the evidence in a table whose key has a time.
	if err := p.checkZones(ctx); err != nil {
		return cmp.Or(p.checkSameRows(), err)
	}
	if err := p.updateUnequal(ctx); err != nil {
		return err
	}
	if err := p.dropErasedSessions(ctx); err != nil {
		return err
	}
	if err := p.check(ctx); err != nil {
		return err
	}
	return p.markPaired(ctx)
}

// match pairs the rows in one pass for each level at which the table has stored rows. If rowsAreNew
// is true, a row without an id meets only loose rows, and those of the same file.
func (p *planner) match(ctx context.Context, rowsAreNew bool) error {
	first := &pass{planner: p, level: p.topLevel(), rowsAreNew: rowsAreNew}
	if p.src.batch && first.level < undatedOrder {
		return nil // a posted sale without an id is always new
	}
	blocks, err := first.run(ctx, nil)
	if err == nil {
		err = first.matchOtherDays(ctx)
	}
	for level := first.level - 1; level >= unidentified && err == nil && !p.src.batch; level-- {
		if len(blocks[level]) > 0 {
			next := &pass{planner: p, level: level, rowsAreNew: rowsAreNew}
			if _, err = next.run(ctx, blocks[level]); err == nil {
				err = next.matchOtherDays(ctx)
			}
		}
	}
	return err
}

// level is what identifies the record of a row. A stored row may have a lower level than the rows
// of a later file, because the table has gained a column, or because the row was posted without it.
type level int

const (
	unidentified level = iota
	byPixels
	byDay
	undatedOrder
	datedOrder
	byKey
	levels // the number of levels
)

func levelOf(kind records.Kind, dated bool) level {
	switch {
	case kind == records.Key:
		return byKey
	case kind == records.Order && dated:
		return datedOrder
	case kind == records.Order:
		return undatedOrder
	case kind == records.Day:
		return byDay
	case kind == records.Image:
		return byPixels
	}
	return unidentified
}

func (l level) kind() records.Kind {
	return [levels]records.Kind{records.None, records.Image, records.Day, records.Order,
		records.Order,
		records.Key}[l]
}

func (p *planner) topLevel() level { return levelOf(p.layout.Kind(), p.layout.HasTime()) }

// settle records that an incoming row is not added.
func (p *planner) settle(n int) {
	p.settled.add(n)
	if n < p.in.count {
		p.fresh--
	}
}

// eachFresh calls `do` for every admitted row that the table does not have, in order.
func (p *planner) eachFresh(do func(n int, row schemas.Row, m *engine.Meta) error) error {
	for n := 0; n < p.in.count && p.fresh > 0; n++ {
		if p.settled.has(n) {
			continue
		}
		row, m, err := p.in.row(n)
		if err == nil {
			err = do(n, row, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
