package schemas

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// A row's key consists of the values of all columns whose Key field is true. There are two types of
// key column:
//
//   - An ordinary column, such as an item or a time, can be part of the key. It is otherwise used
//     as normal.
//   - A column of kind Key serves only to identify rows. It stores a hash of its text, and models
//     do not read it.

// A column of kind Key stores a 104-bit hash, split into two integers of 52 bits. With a billion
// distinct keys, the probability of any collision is below 1e-13.
const (
	keyValues = 2
	keyBits   = 52
)

// isIdentifier reports whether the column only identifies the row or its owner. Such columns can be
// added to an existing schema.
func (c *Column) isIdentifier() bool { return c.Kind == Key || c.Owner }

// IsOnlyKey reports whether the column serves only to identify rows, so that a job's schema omits it.
func IsOnlyKey(c *Column) bool { return c.Kind == Key && !c.Group && !c.Entity && !c.Session }

// completeIdentity sets the default kind of a key or owner column that does not specify one.
func (c *Column) completeIdentity() {
	bare := (c.Kind == "" || c.Kind == ID) && c.Max == 0 && c.Categories == nil && c.Part == ""
	switch {
	case c.Session: // see completeEvent
	case c.Owner && bare:
		c.Kind, c.Hashed, c.Entity = ID, true, false // an owner can always be an entity
	case (c.Group || c.Entity) && (bare || c.Kind == Key):
		c.Kind, c.Hashed, c.Required = Key, false, false
	// Do not mark a key column as required. New files must contain that column, but older rows and
	// feedback rows may have no value for it.
	case c.Key && bare, c.Kind == Key:
		c.Kind, c.Key, c.Hashed, c.Required = Key, true, false, false
	}
}

// checkKeyColumn returns an error if the column is marked as a key column but cannot be one.
// Usually this is because the column loses information, for example through hash collisions, so
// different keys could become equal.
func (c *Column) checkKeyColumn(label bool) error {
	const alone = "remove all settings except name and key, so that the column is only a key and " +
		"not a feature"
	switch {
	case c.Kind == Key && (!c.Key && IsOnlyKey(c) || c.Required):
		return errors.New("a column of kind key must have key: true and must not set required")
	case !c.Key:
	case label && c.Kind != ID:
		return errors.New("the label cannot be part of the key: a corrected row would count twice")
	case c.Part != "":
		return fmt.Errorf("a column derived from the time cannot be a key; set key: true on column "+
			"%s instead", c.Of)
	case c.Hashed && !c.wide():
		return fmt.Errorf("ids hashed into %.0f buckets can collide, so they cannot be a key; list "+
			"them in categories, or %s", c.Max, alone)
	case c.Open:
		return errors.New("a category column with open: true cannot be a key, because unlisted values " +
			"are lost; list all values and remove open, or " + alone)
	case c.Kind == Image:
		return errors.New("an image cannot be a key; add a column with the image's name and set key: " +
			"true on that column")
	case c.Kind == Text, c.Kind == Sequence:
		return fmt.Errorf("a %s column may be truncated, so it cannot be a key; %s", c.Kind, alone)
	case c.Kind == Numeric && max(-c.Min, c.Max) > 1<<53:
		return errors.New("numbers beyond 2^53 lose digits, so they cannot be a key; " + alone)
	}
	return nil
}

// readKey hashes the text of a key column, and stores the hash in the given slice. "77" and "77.0"
// have the same hash, but "77.000" has its own; see AmbiguousID.
func (c *Column) readKey(text string, into []float64) error {
	whole, plain := withoutPoint(text)
	switch {
	case text == "":
		setMissing(into)
		return nil
	case AmbiguousID(text):
	case plain:
		text = whole
	case WrittenAsFloat(text):
		return fmt.Errorf("%s has lost digits in floating-point notation; export keys as "+
			"integers or text", Quoted(text))
	}
	sum := sha256.Sum256(append(append(make([]byte, 0, 64), "choir/key/v1|"...), text...))
	for i := range keyValues {
		into[i] = float64(binary.BigEndian.Uint64(sum[8*i:]) >> (64 - keyBits))
	}
	if c.Keep {
		keepID(text, into[keyValues:])
	}
	return nil
}

// checkKeyValues returns an error unless the values are a valid key hash or are all missing.
func checkKeyValues(values []float64) error {
	missing := math.IsNaN(values[0])
	for _, x := range values[:keyValues] {
		hash := !math.Signbit(x) && x < 1<<keyBits && x == math.Trunc(x)
		if math.IsNaN(x) != missing || !missing && !hash {
			return fmt.Errorf("the key hash is malformed: it contains %v", x)
		}
	}
	return checkKeptID(values[keyValues:])
}

// Keyed reports whether the schema has key columns.
func (s *Schema) Keyed() bool {
	for i := range s.Columns {
		if s.Columns[i].Key {
			return true
		}
	}
	return false
}

// HasRecords reports whether a schema has a key, an order number or a time. Only then can a
// prediction be paired with the row that later brings its outcome.
func HasRecords(s *Schema) bool {
	return slices.ContainsFunc(s.Columns,
		func(c Column) bool { return c.Key || c.Group && !c.Owner || c.Kind == Time })
}

// CanLogPredictions reports whether LogPredictions would have an effect. Recommenders have no log.
func CanLogPredictions(s *Schema) bool {
	return s.Problem() == Totals || HasRecords(s) && s.LabelColumn().Kind != ID && s.Problem() != Texts
}

// LogsPredictions reports whether a table has a prediction log. s may be nil.
func LogsPredictions(s *Schema) bool { return s != nil && s.LogPredictions && CanLogPredictions(s) }

// WithoutKeys returns the form of the schema that jobs and models use. It differs from s as
// follows:
//
//   - Columns of kind Key are moved to the Ignore list, except for groups, entities and sessions.
//   - The columns of the history features are appended.
//   - The Key field of all other columns is cleared.
//   - The Grow setting and the column aliases are moved to an unexported field, so the result can
//     still read the table's files.
//
// If there is nothing to change, WithoutKeys returns s itself.
func (s *Schema) WithoutKeys() *Schema {
	if plain := WithoutGrowth(s); plain != s {
		plain.files = filesOf(s)
		s = plain
	}
	s = WithHistoryColumns(s)
	if !s.Keyed() {
		return s
	}
	out := *s
	out.Columns, out.Ignore = nil, slices.Clone(s.Ignore)
	for _, c := range s.Columns {
		switch c.Key = false; {
		case !IsOnlyKey(&c):
			out.Columns = append(out.Columns, c)
		case !slices.Contains(out.Ignore, c.Name):
			out.Ignore = append(out.Ignore, c.Name)
		}
	}
	return &out
}

// Keys computes the key that identifies a row from the row's key columns. It is safe for concurrent
// use.
type Keys struct {
	columns []keyColumn // sorted by name, so that their order in the schema does not matter
}

type keyColumn struct {
	*Column
	from, to int // row[from:to] holds the column's values, without a kept id
}

// NewKeys returns a Keys for the schema, or nil if the schema has no key.
func NewKeys(s *Schema) *Keys {
	var names []string
	for i := range s.Columns {
		if s.Columns[i].Key {
			names = append(names, s.Columns[i].Name)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	k := &Keys{}
	for _, name := range names {
		from, to := s.Place(name)
		k.columns = append(k.columns, keyColumn{&s.Columns[s.column(name)], from, min(to, from+keyValues)})
	}
	return k
}

// Columns returns the names of the key's columns, sorted.
func (k *Keys) Columns() (names []string) {
	for _, c := range k.columns {
		names = append(names, c.Name)
	}
	return names
}

// Of returns the key of a valid row: a cryptographic hash of its key columns, whose first 13 bytes
// are uniformly distributed. The key is the same on every node, and does not change when the
// schema's lists and ranges grow. ok is false if a key column's value is missing.
func (k *Keys) Of(row Row) (key [16]byte, ok bool) {
	b := append(make([]byte, 0, 128), "choir/row/v1|"...)
	for _, c := range k.columns {
		x := row[c.from]
		switch {
		case math.IsNaN(x):
			return key, false
		case c.Kind == Key && len(k.columns) == 1: // the value is already a hash
			high, low := uint64(x), uint64(row[c.from+1])
			binary.BigEndian.PutUint64(key[:], high<<(64-keyBits)|low>>(2*keyBits-64))
			binary.BigEndian.PutUint64(key[8:], low<<(128-2*keyBits))
			return key, true
		case len(c.Categories) > 0:
			word := c.Categories[int(x-c.firstWord())]
			b = append(binary.AppendUvarint(b, uint64(len(word))), word...)
		default:
			for _, x := range row[c.from:c.to] {
				if x == 0 {
					x = 0 // normalise -0 to 0
				}
				b = binary.BigEndian.AppendUint64(b, math.Float64bits(x))
			}
		}
	}
	sum := sha256.Sum256(b)
	return [16]byte(sum[:16]), true
}
