package ingest

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// line is the sort record of a stored or incoming row. The rows with the same group, time and sign
// of the quantity form a set. For a row without a group, its owner takes the group's place.
type line = sorter.Record

// The fields of a line.
const (
	lineSet    = iota // hash of the set
	lineInputs        // hash of the values, except the outcome and columns that stored rows may lack
	lineValues        // hash of all values
	lineID            // number of an incoming row, or a stored row's block << 16 | index
	lineLabel         // hash of the label; the low byte holds the flags
)

// The flags of a line.
const (
	lineStored      = 1 << iota
	lineGrouped     // the file replaces this set; to other sets it only adds
	lineOpen        // the label is missing, or is stored and provisional
	lineNarrow      // the stored row lacks a column that later files may have
	lineSessionless // the event has no session
	lineSummed      // the table has totals, so a corrected quantity must not count twice
	lineSpecific    // it also has a customer or a time of day
)

// maxSetLines bounds memory use. A larger set is no order, and is merged in parts as if it had no
// group. Only rows with equal inputs are always held together.
const maxSetLines = 1 << 16

// linePairs decides which stored row each row of a file stands for, in a table without a key.
type linePairs struct {
	blocks    []*engine.Block // the stored blocks that may hold rows of the file
	pairs     *sorter.Sorter  // (incoming row, stored row)
	obsolete  *sorter.Sorter  // stored rows that their group no longer has
	known     bitset          // incoming rows whose set has stored rows
	paired    bitset          // incoming rows that are stored; those not in `pairs` change nothing
	partial   int             // groups of which the file has only a subset
	ambiguous int             // new rows without a group that may be changed versions of stored rows
	items     bool            // the label is a purchased item, not an outcome
	events    bool            // the table is an event log; see dedup_lines_events.go
	// Of the groups that are both stored and in the file, `unrelated` counts those that have no line
	// in common, and `related` the others. `surplus` counts the stored lines that got no successor.
	related, unrelated, surplus int

	stored, file []line // the unpaired lines of the current set
	found        []sorter.Record
}

// reset discards the pairs and releases their temporary files.
func (p *linePairs) reset() {
	p.pairs.Close()
	p.obsolete.Close()
	p.partial, p.ambiguous, p.related, p.unrelated, p.surplus = 0, 0, 0, 0, 0
}

// describer returns a function that computes a row's line, and reports whether the row has a group
// or a time by which it can be recognised. `absent` lists the columns that the file lacks.
func (p *linePairs) describer(tx *table.Tx, absent []string) func(schemas.Row) (line, bool) {
	if p.events {
		return describeEvents(tx, absent)
	}
	s, added := tx.Schema(), addedColumns(tx)
	type column = *schemas.Column
	group := newRowHasher(s, func(c column) bool { return c.Group || c.Kind == schemas.Time })
	owner := newRowHasher(s, func(c column) bool { return c.Owner || c.Kind == schemas.Time })
	values := newRowHasher(s, func(c column) bool { return !isAmong(absent, c) })
	label := newRowHasher(s, func(c column) bool { return c.Name == s.Label })
	inputs := newRowHasher(s, func(c column) bool {
		return !isAmong(absent, c) && !isAmong(added, c) && (c.Name != s.Label || p.items)
	})
	lacksID := inputs.omitKeptIDs(s)
	ownerAt := -1
	timeAt, groupAt, quantityAt, labelAt, byCustomer := -1, -1, -1, s.LabelPlace(), false
	for _, c := range s.Columns {
		switch at := tx.Shape().Columns[c.Name][0]; {
		case c.Kind == schemas.Time:
			timeAt = at
		case c.Group:
			groupAt, byCustomer = at, c.Owner
		case c.Quantity, schemas.HasTotals(s) && c.Name == s.Label:
			quantityAt = at
		case c.Owner:
			ownerAt = at
		}
	}
	kinds := rowKinds{shape: tx.Shape(), columns: added, seen: map[string]bool{}}
	zone := series.Zone(s.Zone())
	return func(row schemas.Row) (line, bool) {
		has := func(at int) bool { return at >= 0 && !math.IsNaN(row[at]) }
		set, flags := owner, uint64(0)
		if has(groupAt) && (has(timeAt) || !byCustomer) {
			set, flags = group, lineGrouped
		}
		if !has(labelAt) {
			flags |= lineOpen
		}
		if kinds.of(row) != "" || lacksID(row) {
			flags |= lineNarrow
		}
		if schemas.HasTotals(s) && has(timeAt) {
			flags |= lineSummed
			if has(ownerAt) || hasTimeOfDay(row[timeAt], zone) {
				flags |= lineSpecific
			}
		}
		l := line{lineSet: set.hash(row)[0], lineInputs: inputs.hash(row)[0],
			lineValues: values.hash(row)[0], lineLabel: label.hash(row)[0]<<8 | flags}
		if has(quantityAt) && row[quantityAt] < 0 {
			l[lineSet]++
		}
		return l, set == group || has(timeAt)
	}
}

func hasTimeOfDay(stored float64, zone *time.Location) bool {
	t, unit := schemas.TimeOf(stored)
	if unit.SinceEpoch() {
		t = t.In(zone)
	}
	hour, minute, second := t.Clock()
	return hour+minute+second > 0
}

// find compares the file with the table. Rows with neither group nor time are compared only if the
// same file was imported before (`again`), because distinct rows can look the same.
func (p *linePairs) find(ctx context.Context, file *stagedRows, absent []string, again bool) error {
	tx := file.tx
	describe, all := p.describer(tx, absent), tx.NewSorter()
	defer all.Close()
	// This Bloom filter keeps most of the stored rows that the file does not touch out of the sort.
	sets, size := bitset{}, 8*uint64(file.rows)
	err := file.each(func(n int, row schemas.Row) error {
		l, ok := describe(row)
		if !ok && !again {
			return nil
		}
		l[lineID] = uint64(n)
		sets.add(l[lineSet] % size)
		return all.Add(l)
	})
	if err != nil {
		return err
	}
	err = tx.EachRow(ctx, p.blocks, func(b *engine.Block, rows *engine.Rows, i int) error {
		l, _ := describe(rows.Row(i))
		if !sets.has(l[lineSet]%size) || rows.Meta[i].Hidden&table.HiddenErased != 0 {
			return nil
		}
		l[lineID], l[lineLabel] = b.Place<<16|uint64(i), l[lineLabel]|lineStored
		if file.to.Report.Provisional(rows.Row(i), &rows.Meta[i]) {
			l[lineLabel] |= lineOpen
		}
		return all.Add(l)
	})
	if err != nil {
		return err
	}
	return p.pairSets(ctx, all)
}

func (p *linePairs) pairSets(ctx context.Context, all *sorter.Sorter) error {
	var last line
	var grouped bool
	err := all.Each(func(l *line) (err error) {
		switch {
		case l[lineSet] != last[lineSet]:
			err, grouped = cmp.Or(ctx.Err(), p.pairSet(grouped)), l[lineLabel]&lineGrouped != 0
		case l[lineInputs] != last[lineInputs] && len(p.stored)+len(p.file) >= maxSetLines:
			err, grouped = p.pairSet(false), false
		}
		last = *l
		if l[lineLabel]&lineStored != 0 {
			p.stored = append(p.stored, *l)
		} else {
			p.file = append(p.file, *l)
		}
		return err
	})
	return cmp.Or(err, p.pairSet(grouped))
}

// pairSet pairs the lines of the current set, the most similar ones first, and then clears the set.
func (p *linePairs) pairSet(grouped bool) (err error) {
	defer func() { p.stored, p.file, p.found = p.stored[:0], p.file[:0], p.found[:0] }()
	if len(p.stored) == 0 || len(p.file) == 0 {
		return nil
	}
	for _, l := range p.file {
		p.known.add(l[lineID])
	}
	if p.events {
		p.pairEvents()
	} else {
		err = p.pairLines(grouped)
	}
	for _, pair := range p.found {
		err = cmp.Or(err, p.pairs.Add(pair))
	}
	return err
}

func (p *linePairs) pairLines(grouped bool) error {
	inputs := func(l line) uint64 { return l[lineInputs] }
	label := func(l line) uint64 { return l[lineLabel] >> 8 }
	p.pairBy(func(l line) uint64 { return l[lineValues] }, 0, 0)
	p.pairBy(func(l line) uint64 { return inputs(l) ^ label(l) }, lineNarrow, 0)
	p.pairBy(inputs, 0, lineOpen)
	if grouped {
		return p.replaceGroup(inputs, label)
	}
	// No final label changes, so one more row in a file is at most one more row for a private job.
	p.pairBy(inputs, lineOpen, 0)
	// With totals, which private jobs refuse, another quantity at the same time is a correction. With
	// only a date it may be another sale, unless the file repeats nine in ten of the day's other lines.
	p.pairBy(inputs, lineSpecific, 0)
	if len(p.found) >= max(9*(len(p.stored)-1), 2) {
		p.pairBy(inputs, lineSummed, 0)
	}
	p.ambiguous += min(len(p.stored), len(p.file))
	return nil
}

// replaceGroup pairs the remaining lines of a group, and lists the stored ones that it has lost.
func (p *linePairs) replaceGroup(inputs, label func(line) uint64) (err error) {
	p.pairBy(inputs, 0, 0)
	if len(p.found) > 0 {
		p.related++
	} else {
		p.unrelated++
	}
	if len(p.file) == 0 && len(p.stored) > 0 { // the export may have cut the order
		p.partial++
		return nil
	}
	// A different line without a label must not inherit a stored label.
	isOpen := func(l line) bool { return l[lineLabel]&lineOpen != 0 }
	open := slices.DeleteFunc(slices.Clone(p.file), func(l line) bool { return !isOpen(l) })
	p.file = slices.DeleteFunc(p.file, isOpen)
	if p.items {
		p.pairBy(label, 0, 0)
	}
	p.pairBy(func(line) uint64 { return 0 }, 0, 0)
	p.surplus += len(p.stored)
	for _, l := range p.stored {
		if !isOpen(l) && len(open) > 0 { // the file may be older, so the line waits for its outcome
			p.paired.add(open[0][lineID])
			open = open[1:]
		} else {
			err = cmp.Or(err, p.obsolete.Add(sorter.Record{l[lineID]}))
		}
	}
	return err
}

// pairBy pairs the lines that have equal keys and the given flags, in order of position.
func (p *linePairs) pairBy(key func(line) uint64, storedFlags, fileFlags uint64) {
	order := func(a, b line) int {
		return cmp.Or(cmp.Compare(key(a), key(b)), cmp.Compare(a[lineID], b[lineID]))
	}
	stored, file := p.stored, p.file
	slices.SortFunc(stored, order)
	slices.SortFunc(file, order)
	p.stored, p.file = stored[:0], file[:0]
	for len(stored) > 0 && len(file) > 0 {
		switch s, f := stored[0], file[0]; {
		case key(s) < key(f), s[lineLabel]&storedFlags != storedFlags:
			p.stored, stored = append(p.stored, s), stored[1:]
		case key(s) > key(f), f[lineLabel]&fileFlags != fileFlags:
			p.file, file = append(p.file, f), file[1:]
		default:
			p.paired.add(f[lineID])
			p.found = append(p.found, sorter.Record{f[lineID], s[lineID]})
			stored, file = stored[1:], file[1:]
		}
	}
	p.stored, p.file = append(p.stored, stored...), append(p.file, file...)
}
