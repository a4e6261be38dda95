package predictionlog

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Key identifies a prediction or a record by 64 uniformly distributed bits. A full log keeps the
// smallest keys. The lines of one order, and equal lines of one day, share their upper half, so
// they are sampled together.
type Key uint64

const lowerHalf = 1<<32 - 1

// MayBeBelow reports whether any key with the same upper half is less than a bound.
func (k Key) MayBeBelow(bound Key) bool { return k&^lowerHalf < bound }

// Filing says under which record the log files a row: its key, else its order number, else its day.
// An order's day is left to the Matcher, because a request may lack it. A Filing is not safe for
// concurrent use.
type Filing struct {
	Kind   records.Kind
	table  *schemas.Schema
	layout *records.Layout
	owners []int // indexes of columns
}

// NewFiling returns the filing of a table's rows.
func NewFiling(table *schemas.Schema) *Filing {
	f := &Filing{Kind: records.KindOf(table), table: table, layout: records.NewLayout(table)}
	for i := range table.Columns {
		if c := &table.Columns[i]; c.Owner {
			f.owners = append(f.owners, i)
		}
	}
	return f
}

// Of returns the record of a row. ok is false if the row lacks a value of RecordColumns.
func (f *Filing) Of(row schemas.Row) (record Key, ok bool) {
	if f.Kind == records.Order {
		number, ok := f.layout.Number(row)
		return Key(number), ok
	}
	r := f.layout.Of(row)
	return Key(r.High), r.Kind == f.Kind && r.Kind >= records.Day
}

// RecordColumns returns the names of the columns that a request needs to be logged.
func RecordColumns(table *schemas.Schema) []string {
	switch records.KindOf(table) {
	case records.Key:
		return schemas.NewKeys(table).Columns()
	case records.Order:
		return schemas.GroupKeys(table).Columns()
	}
	for i := range table.Columns {
		if c := &table.Columns[i]; c.Kind == schemas.Time {
			return []string{c.Name}
		}
	}
	return nil
}

// RecordName says what the columns of RecordColumns are, for a message.
func RecordName(table *schemas.Schema) string {
	switch records.KindOf(table) {
	case records.Key:
		return "key"
	case records.Order:
		return "order number"
	}
	return "time"
}

// LineKey returns the key of a line of a record. n tells equal lines apart, and counts from 0.
func (f *Filing) LineKey(record Key, row schemas.Row, n int) Key {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 64), uint64(record))
	b = binary.BigEndian.AppendUint64(b, f.layout.SaleHash(row))
	for _, k := range f.owners {
		c := &f.table.Columns[k]
		if at, _ := f.table.Place(c.Name); !math.IsNaN(row[at]) {
			b = binary.BigEndian.AppendUint64(b,
				math.Float64bits(records.CustomerValue(c, row[at])))
		}
	}
	sum := sha256.Sum256(b)
	key := Key(binary.BigEndian.Uint64(sum[:]))
	if f.Kind.HasID() {
		key = record&^lowerHalf | key&lowerHalf
	}
	return key.plus(n)
}

func (k Key) plus(n int) Key { return k&^lowerHalf | (k+Key(n))&lowerHalf }

// EqualLines counts the equal lines of one request or file, by the key of the first. Each of them
// is a sale of its own, whereas an equal line of a later request is a repeat.
type EqualLines map[Key]int

// SetKeys sets the keys and records of a batch's entries, and removes those beyond `bound` unless
// it is 0. An entry without a record keeps the key 0.
func (b *Batch) SetKeys(seen EqualLines, bound Key) {
	filing := NewFiling(b.Table)
	totals := b.Schema.Problem() == schemas.Totals
	kept := 0
	for i, row := range b.Rows {
		e := &b.Entries[i]
		if totals {
			e.Record = e.Key
		} else if record, ok := filing.Of(row); ok {
			e.Record = record
			e.Key = record
			if filing.Kind != records.Key {
				e.Key = filing.LineKey(record, row, 0)
			}
		}
		if bound > 0 && !e.Key.MayBeBelow(bound) {
			continue
		}
		if first := e.Key; first != e.Record {
			e.Key = first.plus(seen[first])
			seen[first]++
		}
		b.Entries[kept] = *e
		b.Rows[kept] = row
		kept++
	}
	removed := len(b.Rows) - kept
	b.Entries, b.Rows = b.Entries[:kept], b.Rows[:kept]
	if removed > kept { // a queue must not hold on to much more memory than it counts
		b.detach()
	}
}

// detach copies the entries and rows, which may share their memory with removed ones.
func (b *Batch) detach() {
	b.Entries = append([]Entry(nil), b.Entries...)
	b.Rows = append([]schemas.Row(nil), b.Rows...)
	for i := range b.Entries {
		b.Rows[i] = slices.Clone(b.Rows[i])
		for _, list := range b.Entries[i].lists() {
			*list = slices.Clone(*list)
		}
	}
}
