package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/records"
	"choir.example/internal/data/validate"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/sorter"
	"choir.example/node/store/internal/table"
)

// ErrRepeatedKey is wrapped by the error about a file or batch in which two rows have the same key.
var ErrRepeatedKey = errors.New("two rows have the same key")

const (
	// loadValues is the number of values after which the rows of the waiting records are compared.
	loadValues = 1 << 19
	// maxRecordValues bounds the values of the changed lines of one record, which are compared in
	// memory. A day is divided by item, or else by time, before it reaches half of this.
	maxRecordValues = 1 << 22
	// valuesPerLine is what a loaded line costs besides its values.
	valuesPerLine = 16
)

// record holds the lines of one record that have no equal partner.
type record struct {
	stored, incoming, witnesses []line
	// These count all lines, including the equal ones.
	allStored, allIncoming int
	pairs                  int
	// named is a stored line with a customer. It is the zero line if there is none.
	named line
}

func (r *record) size() int { return len(r.stored) + len(r.incoming) + len(r.witnesses) }

// joiner walks the sorted lines of a pass. It pairs equal rows by their hashes. The records that
// have other lines on both sides wait until enough of them justify reading their rows.
type joiner struct {
	*pass
	run     []line // the lines with the same first two fields
	current record
	last    line // the last line of `current`

	waiting      []*record
	waitingLines int
	lineValues   int // the cost of a loaded line

	keyLine       int // the first line of the file with the current key
	repeatedKeys  int
	repeatedLines [2]int // of the first repeated key in the file
}

func (s *pass) join(ctx context.Context) error {
	j := &joiner{pass: s, lineValues: s.tx.Shape().Width() + valuesPerLine}
	err := s.lines.Each(func(r *sorter.Record) error {
		if len(j.run) > 0 &&
			(r[lineRecord] != j.run[0][lineRecord] || r[lineOrder] != j.run[0][lineOrder]) {
			if err := j.endRun(ctx); err != nil {
				return err
			}
		}
		j.run = append(j.run, line(*r))
		return nil
	})
	if err == nil && len(j.run) > 0 {
		err = cmp.Or(j.endRun(ctx), j.endRecord(ctx))
	}
	if err == nil && j.repeatedKeys > 0 {
		err = j.repeatedKeyError()
	}
	if err != nil {
		return err
	}
	return j.resolveWaiting(ctx)
}

// endRun moves the run to its record, except for the equal rows that it pairs.
func (j *joiner) endRun(ctx context.Context) error {
	if j.endsRecord(&j.run[0]) {
		if err := j.endRecord(ctx); err != nil {
			return err
		}
	}
	j.last = j.run[0]
	r := &j.current
	storedFrom := len(r.stored)
	if len(j.run) > 2 {
		// A loose row is paired last, because the file may lack it but must not lack the others.
		slices.SortFunc(j.run, func(a, b line) int {
			return cmp.Or(cmp.Compare(a[lineRow]&isLoose, b[lineRow]&isLoose),
				cmp.Compare(a[lineRow], b[lineRow]))
		})
	}
	for _, l := range j.run {
		if !l.is(isStored) {
			continue
		}
		r.allStored++
		if !l.is(lacksCustomer | isForeign) {
			r.named = l
		}
		// A line near midnight is in two records. A second post of an order's line is another line.
		if !(l.is(isPosted) && (j.paired.has(l.ref()) || j.src.batch && j.level != byKey)) {
			r.stored = append(r.stored, l)
		}
	}
	equal := r.stored[storedFrom:]
	for _, l := range j.run {
		switch {
		case l.is(isStored):
		case l.number() >= j.in.count:
			r.witnesses = append(r.witnesses, l)
		default:
			j.countIncoming(l)
			if len(equal) == 0 || equal[0][lineValues] != l[lineValues] {
				r.incoming = append(r.incoming, l)
				continue
			}
			j.notePair(r, &equal[0], &l)
			j.equal.add(equal[0].ref())
			j.exact.add(l.number())
			equal = equal[1:]
		}
	}
	r.stored = append(r.stored[:storedFrom], equal...)
	j.run = j.run[:0]
	return nil
}

// endsRecord reports whether a line starts another record, or another part of a very large day.
func (j *joiner) endsRecord(next *line) bool {
	switch {
	case next[lineRecord] != j.last[lineRecord]:
		return true
	case next[lineOrder]>>32 == j.last[lineOrder]>>32:
		return false
	}
	return j.level != byDay || 2*j.current.size()*j.lineValues >= maxRecordValues
}

// countIncoming counts an admitted row of the current record, and notes if it repeats a key.
func (j *joiner) countIncoming(l line) {
	r := &j.current
	r.allIncoming++
	if j.level != byKey {
		return
	}
	own := j.in.lineOf(l.number())
	if r.allIncoming > 1 {
		j.repeatedKeys++
		if later := max(j.keyLine, own); j.repeatedKeys == 1 || later < j.repeatedLines[1] {
			j.repeatedLines = [2]int{min(j.keyLine, own), later}
		}
	}
	if r.allIncoming == 1 || own < j.keyLine {
		j.keyLine = own
	}
}

// endRecord resolves the current record, or lets it wait for its values.
func (j *joiner) endRecord(ctx context.Context) error {
	r := &j.current
	var err error
	switch {
	case j.repeatedKeys > 0: // the rest is read only to count them
	case r.size() == 0:
	case !j.needsValues(r):
		err = j.resolve(r, nil)
	case r.size()*j.lineValues > maxRecordValues:
		return j.tooManyChanges(r)
	default:
		j.waiting = append(j.waiting, new(*r))
		j.waitingLines += r.size()
		*r = record{}
	}
	*r = record{stored: r.stored[:0], incoming: r.incoming[:0], witnesses: r.witnesses[:0]}
	if err == nil && j.waitingLines*j.lineValues >= loadValues {
		err = j.resolveWaiting(ctx)
	}
	return err
}

// needsValues reports whether the hashes are not enough to resolve a record.
func (j *joiner) needsValues(r *record) bool {
	if j.takesCustomer(r) {
		return true
	}
	if len(r.stored) == 0 || len(r.incoming)+len(r.witnesses) == 0 {
		return false
	}
	// A key is its own evidence.
	return j.level != byKey || len(r.stored) > 1 || len(r.witnesses) > 0 ||
		r.stored[0].is(isForeign)
}

// takesCustomer reports whether a new line of an order may have to take the order's customer.
func (j *joiner) takesCustomer(r *record) bool {
	return j.level.kind() == records.Order && r.named != line{} &&
		slices.ContainsFunc(r.incoming, func(l line) bool { return l.is(lacksCustomer) })
}

// loadedRows holds the values of lines, by their field lineRow.
type loadedRows map[uint64]*records.Line

// resolveWaiting reads the rows of the waiting records, each block once, and resolves the records.
func (j *joiner) resolveWaiting(ctx context.Context) error {
	var lines []line
	for _, r := range j.waiting {
		lines = append(append(append(lines, r.stored...), r.incoming...), r.witnesses...)
		if j.takesCustomer(r) {
			lines = append(lines, r.named)
		}
	}
	slices.SortFunc(lines, func(a, b line) int {
		return cmp.Or(cmp.Compare(a[lineRow]&isStored, b[lineRow]&isStored),
			cmp.Compare(a[lineRow], b[lineRow]))
	})
	loaded := make(loadedRows, len(lines))
	var block engine.Rows
	for _, l := range lines {
		row, err := j.load(&l, &block)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		row.Row = slices.Clone(row.Row)
		loaded[l[lineRow]] = &row
	}
	for _, r := range j.waiting {
		if err := j.resolve(r, loaded); err != nil {
			return err
		}
	}
	j.waiting = nil
	j.waitingLines = 0
	return nil
}

func (j *joiner) load(l *line, block *engine.Rows) (records.Line, error) {
	if !l.is(isStored) {
		row, err := j.in.line(l.number())
		row.Posted = j.src.batch
		return row, err
	}
	if block.Place() != l.ref().place() {
		if err := j.tx.Read(l.ref().place(), block); err != nil {
			return records.Line{}, err
		}
	}
	i := l.ref().index()
	return records.Line{Row: block.Row(i), Aliases: block.Meta[i].Aliases,
		Posted: l.is(isPosted), Vague: l.is(isVague)}, nil
}

func (j *joiner) tooManyChanges(r *record) error {
	err := fmt.Errorf("%s differs from the table in %s of one order, or of one item on one day, "+
		"and at most %d can be compared; set key: true on the columns that identify a row",
		j.src.Name,
		format.Count(r.size(), "line"), maxRecordValues/j.lineValues)
	return usererr.WithKind(err, validate.ErrRejected)
}

func (j *joiner) repeatedKeyError() error {
	lines := [2]uint64{uint64(j.repeatedLines[0]), uint64(j.repeatedLines[1])}
	return usererr.WithKind(fmt.Errorf("%s: %s have the same key (%s); %s an earlier key; %s",
		j.src.Name, twoLines(j.src.CSV.Place, lines), strings.Join(j.index.Columns, ", "),
		format.Plural(fmt.Sprint(j.repeatedKeys), "row in total repeats", "rows in total repeat"),
		j.repeatedKeyHint()), ErrRepeatedKey)
}

// repeatedKeyHint usually advises another key column. If the key values seem to have been rounded,
// it says so instead, because another key column would only hide the rounding.
func (j *joiner) repeatedKeyHint() string {
	for _, d := range cmp.Or(j.src.CSV.Review, &validate.Review{}).Warned {
		if d.Kind == validate.Rounded && slices.Contains(j.index.Columns, d.Column) {
			return fmt.Sprintf("column %s: %s; %s", d.Column, d.Message, d.Hint)
		}
	}
	return "set key: true on another column that distinguishes these rows, or remove the duplicates"
}

// noteFirstSeen records the first period of a new row whose key the table had before, in any
// source.
func (s *pass) noteFirstSeen(l *line) error {
	key, _ := table.SplitKey(l[lineRecord], l[lineOrder])
	first, err := s.index.FirstSeen(key)
	if err != nil || first == 0 {
		return err
	}
	return s.firstSeen.Add(sorter.Record{uint64(l.number()), 0, uint64(first)})
}
