package schemas

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// The columns with Key together identify a row. They may be features, such as an item or a time. A
// column of kind Key is nothing else: it holds a hash of its text, and no model reads it.

// A column of kind Key has keyValues whole numbers of keyBits each. Two of a billion texts share
// these 104 bits with a chance below 1e-13.
const (
	keyValues = 2
	keyBits   = 52
)

// isIdentifier reports whether the column only says which row it is, or whose. A schema can gain
// such columns.
func (c *Column) isIdentifier() bool { return c.Kind == Key || c.Owner }

// completeIdentity fills in the kind of a key or an owner that has none.
func (c *Column) completeIdentity() {
	bare := (c.Kind == "" || c.Kind == ID) && c.Max == 0 && c.Categories == nil && c.Part == ""
	switch {
	case c.Owner && bare:
		c.Kind, c.Hashed = ID, true
	case c.Key && bare, c.Kind == Key: // files must have it; earlier rows and feedback need not
		c.Kind, c.Key, c.Hashed, c.Required = Key, true, false, false
	}
}

// checkKeyColumn returns an error if the column is part of the key, but different fields of a file
// can give it the same value.
func (c *Column) checkKeyColumn(label bool) error {
	const alone = "leave out all but name and key, which makes it a key and no feature"
	switch {
	case c.Kind == Key && (!c.Key || c.Required):
		return errors.New("kind key needs key: true, and has no required")
	case !c.Key:
	case label && c.Kind != ID:
		return errors.New("the label cannot be part of the key: a corrected row would count twice")
	case c.Part != "":
		return fmt.Errorf("a part of a time cannot be a key; give key: true to column %s", c.Of)
	case c.Hashed && !c.wide():
		return fmt.Errorf("ids that are hashed to %.0f numbers collide, so they cannot be a key; "+
			"list them in categories, or %s", c.Max, alone)
	case c.Open:
		return errors.New("an open category cannot be a key, because unlisted values are lost; " +
			"list them all and leave out open, or " + alone)
	case c.Kind == Image:
		return errors.New("an image cannot be a key; add a column with its name, and give that key: true")
	case c.Kind == Text, c.Kind == Sequence:
		return fmt.Errorf("a %s is stored in part, so it cannot be a key; %s", c.Kind, alone)
	case c.Kind == Numeric && max(-c.Min, c.Max) > 1<<53:
		return errors.New("numbers beyond 2^53 lose digits, so they cannot be a key; " + alone)
	}
	return nil
}

// readKey writes the hash of a text. 77 and 77.0 are one key.
func (c *Column) readKey(text string, into []float64) error {
	whole, plain := withoutPoint(text)
	switch {
	case text == "":
		setMissing(into)
		return nil
	case plain:
		text = whole
	case WrittenAsFloat(text):
		return fmt.Errorf("%s has lost digits; export keys as integers or texts", Quoted(text))
	}
	sum := sha256.Sum256(append(append(make([]byte, 0, 64), "choir/key/v1|"...), text...))
	for i := range keyValues {
		into[i] = float64(binary.BigEndian.Uint64(sum[8*i:]) >> (64 - keyBits))
	}
	return nil
}

// checkKeyValues returns an error unless the values are a hash, or all missing.
func checkKeyValues(values []float64) error {
	missing := math.IsNaN(values[0])
	for _, x := range values {
		hash := !math.Signbit(x) && x < 1<<keyBits && x == math.Trunc(x)
		if math.IsNaN(x) != missing || !missing && !hash {
			return fmt.Errorf("%v is not part of a key", x)
		}
	}
	return nil
}

// Keyed reports whether the schema has columns that identify a row.
func (s *Schema) Keyed() bool {
	for i := range s.Columns {
		if s.Columns[i].Key {
			return true
		}
	}
	return false
}

// WithoutKeys returns the schema as jobs and models have it. Columns that are only keys move to
// Ignore, and others lose their mark. Grow and aliases are left out too, but this copy still reads
// the files that a table would take. It returns s itself if s has none of these.
func (s *Schema) WithoutKeys() *Schema {
	if plain := WithoutGrowth(s); plain != s {
		plain.files = filesOf(s)
		s = plain
	}
	if !s.Keyed() {
		return s
	}
	out := *s
	out.Columns, out.Ignore = nil, slices.Clone(s.Ignore)
	for _, c := range s.Columns {
		switch c.Key = false; {
		case c.Kind != Key:
			out.Columns = append(out.Columns, c)
		case !slices.Contains(out.Ignore, c.Name):
			out.Ignore = append(out.Ignore, c.Name)
		}
	}
	return &out
}

// Keys computes the keys of rows. It is safe for concurrent use.
type Keys struct {
	columns []keyColumn // by name, so that their order in the schema does not matter
}

type keyColumn struct {
	*Column
	from, to int // in a row
}

// NewKeys returns nil if the schema has no key.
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
		k.columns = append(k.columns, keyColumn{&s.Columns[s.column(name)], from, to})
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

// Of returns the key of a valid row: a cryptographic hash of its key columns, of which the first 13
// bytes are uniform. It is the same on every node, and stays when the schema's lists and ranges
// grow. ok is false if a value is missing.
func (k *Keys) Of(row Row) (key [16]byte, ok bool) {
	b := append(make([]byte, 0, 128), "choir/row/v1|"...)
	for _, c := range k.columns {
		x := row[c.from]
		switch {
		case math.IsNaN(x):
			return key, false
		case c.Kind == Key && len(k.columns) == 1: // it is a hash already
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
					x = 0 // not -0
				}
				b = binary.BigEndian.AppendUint64(b, math.Float64bits(x))
			}
		}
	}
	sum := sha256.Sum256(b)
	return [16]byte(sum[:16]), true
}
