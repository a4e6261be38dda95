// Package records defines what makes two rows the same, for every kind of table. Imports, erasure
// and the prediction log all use it, so they agree on which stored row an incoming row stands for.
//
// A record is one source's rows with the same key. Without a key, it is the rows with the same
// order number, day and sign of the quantity. Without an order number, it is the rows of one day.
// The rows of a record are its lines.
//
//	l := records.NewLayout(schema)
//	if a, b := l.Of(stored), l.Of(incoming); a == b {
//		partners := l.Pair(a.Kind, storedLines, incomingLines)
//	}
//
// The package only compares rows. The node's store decides what a file may change.
package records

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// Kind says what identifies a record.
type Kind uint8

// The kinds of record. A row has the last kind for which it has the values.
const (
	None  Kind = iota // nothing; only a statistical test can tell whether equal rows are repeats
	Image             // the pixels
	Day               // the day
	Order             // the order number, the day and the sign of the quantity
	Key               // the key columns
)

// HasID reports whether records of this kind have an id, and therefore belong to one customer.
func (k Kind) HasID() bool { return k >= Order }

// Record identifies the record of a row within a source. It is the same on every node and in every
// version of choir, because tombstones and the prediction log store it.
type Record struct {
	Kind Kind
	// High and Low are 96 uniformly distributed bits. For Key, they are the start of
	// schemas.Keys.Of.
	High uint64
	Low  uint32
}

// KindOf returns the kind of a table's records. A row that lacks values may have a lower kind.
func KindOf(s *schemas.Schema) Kind {
	switch {
	case s.Keyed():
		return Key
	case HasOrderNumber(s):
		return Order
	}
	return kindWithoutID(s)
}

func kindWithoutID(s *schemas.Schema) Kind {
	switch {
	case slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time }):
		return Day
	case s.Image != nil:
		return Image
	}
	return None
}

// HasOrderNumber reports whether a schema has a group that is not simply the customer. A customer
// may buy twice in a day, so such a group cannot identify an order.
func HasOrderNumber(s *schemas.Schema) bool {
	k := schemas.GroupIndex(s)
	return k >= 0 && !s.Columns[k].Owner
}

// Layout knows the role of each column in the rows of a schema. It is not safe for concurrent use.
type Layout struct {
	schema  *schemas.Schema
	events  bool
	keys    *schemas.Keys // nil if records have no key
	orders  *schemas.Keys // nil if records have no order number
	columns []column
	// These are offsets in a row, or -1 if the schema has no such column.
	timeAt, quantityAt, sessionAt int
	hasItem, hasOwner             bool

	zone   *time.Location
	clock  clock
	buffer []byte
}

// NewLayout returns the layout of a table's schema.
func NewLayout(s *schemas.Schema) *Layout {
	l := &Layout{schema: s, events: s.Problem() == schemas.Events, keys: schemas.NewKeys(s),
		zone: series.Zone(s.Zone()), timeAt: -1, quantityAt: -1, sessionAt: -1}
	if HasOrderNumber(s) {
		l.orders = schemas.GroupKeys(s)
	}
	l.assignRoles()
	return l
}

// Kind returns the highest kind that Of can return.
func (l *Layout) Kind() Kind {
	switch {
	case l.keys != nil:
		return Key
	case l.orders != nil:
		return Order
	}
	return kindWithoutID(l.schema)
}

// UpTo returns a layout that ignores the ids above a kind. It finds the rows that were stored
// before the table had those ids.
func (l *Layout) UpTo(kind Kind) *Layout {
	lower := *l
	lower.buffer = nil
	if kind < Key {
		lower.keys = nil
	}
	if kind < Order {
		lower.orders = nil
	}
	return &lower
}

// KindOf returns the kind of a row's record. It is faster than Of.
func (l *Layout) KindOf(row schemas.Row) Kind {
	hasKey := l.keys != nil
	hasNumber := false
	for i := range l.columns {
		c := &l.columns[i]
		hasKey = hasKey && !(c.Key && c.isEmpty(row))
		hasNumber = hasNumber || c.Group && l.orders != nil && !c.isEmpty(row)
	}
	switch _, dated := l.Time(row); {
	case hasKey:
		return Key
	case hasNumber:
		return Order
	case dated:
		return Day
	case l.schema.Image != nil:
		return Image
	}
	return None
}

// Of returns the record of a row.
func (l *Layout) Of(row schemas.Row) Record {
	if l.keys != nil {
		if key, ok := l.keys.Of(row); ok {
			return recordOf(Key, key[:])
		}
	}
	day := NoDay
	if at, dated := l.Time(row); dated {
		day = l.Day(at)
	}
	return l.OnDay(row, day)
}

// OnDay returns the record that a row without a key would have on the given day, which may be
// NoDay.
func (l *Layout) OnDay(row schemas.Row, day int64) Record {
	if l.orders != nil {
		if number, ok := l.orders.Of(row); ok {
			// A credit note has its order's number, and must not replace the purchase.
			salt := uint64(day) << 1
			if l.quantityAt >= 0 && row[l.quantityAt] < 0 {
				salt |= 1
			}
			r := recordOf(Order, number[:])
			r.High = mix(r.High ^ mix(salt))
			return r
		}
	}
	switch {
	case day != NoDay:
		return Record{Kind: Day, High: mix(uint64(day))}
	case l.schema.Image != nil:
		sum := sha256.Sum256(l.appendPixels(row))
		return recordOf(Image, sum[:])
	}
	return Record{}
}

// Number returns a hash of a row's key, or else of its order number alone.
func (l *Layout) Number(row schemas.Row) (hash uint64, ok bool) {
	for _, keys := range []*schemas.Keys{l.keys, l.orders} {
		if keys == nil {
			continue
		}
		if key, ok := keys.Of(row); ok {
			return binary.BigEndian.Uint64(key[:]), true
		}
	}
	return 0, false
}

func recordOf(kind Kind, hash []byte) Record {
	return Record{kind, binary.BigEndian.Uint64(hash), binary.BigEndian.Uint32(hash[8:])}
}

func (l *Layout) appendPixels(row schemas.Row) []byte {
	l.buffer = l.buffer[:0]
	for i := range l.columns {
		if c := &l.columns[i]; c.role == input && c.Feature() {
			l.buffer = appendValues(l.buffer, c.of(row))
		}
	}
	return l.buffer
}

// appendValues appends the same bytes for all NaNs, and for both zeros.
func appendValues(b []byte, values []float64) []byte {
	for _, x := range values {
		if math.IsNaN(x) {
			x = math.NaN()
		}
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(x+0))
	}
	return b
}

// mix is the finaliser of SplitMix64 (Steele, Lea and Flood, 2014), which is a bijection.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
