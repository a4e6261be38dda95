package schemas

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Spelling is the way in which an id that is a whole number is written.
type Spelling int

// The spellings.
const (
	NoNumber  Spelling = iota // any other id
	AsInteger                 // 77
	WithPoint                 // 77.0
	WithComma                 // 77,0
)

// SpellingOf returns the spelling of a trimmed id, as far as it matters to the value in column c. A
// column of kind Key always reads 77.0 as 77, and a list of ids also 77,0. Version 6 read 77.000 as
// 77 in both, so that spelling may not match their stored rows.
func SpellingOf(c *Column, id string) Spelling {
	switch {
	case IsInteger(id):
		return AsInteger
	case WithoutFraction(id) == id:
		return NoNumber
	case AmbiguousID(id):
		return WithPoint
	case len(c.Categories) > 0:
		return AsInteger
	case strings.Contains(id, ","):
		return WithComma
	case c.Kind == Key:
		return AsInteger
	}
	return WithPoint
}

// Of rewrites an id that is a whole number in this spelling.
func (sp Spelling) Of(id string) string {
	return WithoutFraction(id) + [...]string{WithPoint: ".0", WithComma: ",0"}[sp]
}

// Separator returns the name of a decimal spelling's separator.
func (sp Spelling) Separator() string {
	if sp == WithComma {
		return "decimal comma"
	}
	return "decimal point"
}

// HashOfID returns the first value that a column stores for an id; see HashesIDs.
func HashOfID(c *Column, id string) float64 {
	var values [keyValues]float64
	if c.Hashed {
		values[0], _ = c.idOf(id) // hashing cannot fail
	} else if new(Column).readKey(id, values[:]) != nil {
		return math.NaN()
	}
	return values[0]
}

// Spellings says how a table without FoldIDs has written the numbers among its hashed ids. A column
// in no list has integers such as 77, as far as the table knows.
type Spellings struct {
	Float []string `json:"float,omitempty"` // the columns with ids such as 77.0
	Comma []string `json:"comma,omitempty"` // the columns with ids such as 77,0
	Mixed []string `json:"mixed,omitempty"` // the columns in which the node owner accepted several
}

// HashesSpelling reports whether the hashes in column c depend on the Spelling.
func HashesSpelling(s *Schema, c *Column) bool { return HashesIDs(c) && !s.FoldIDs }

// SpellingMatters is like HashesSpelling, but also covers a list of ids; see SpellingOf.
func SpellingMatters(s *Schema, c *Column) bool {
	return !s.FoldIDs && (c.Kind == Key || c.named())
}

// IsInteger reports whether a trimmed id is written like 77 or -77.
func IsInteger(id string) bool {
	digits := strings.TrimPrefix(id, "-")
	return digits != "" && strings.Trim(digits, "0123456789") == ""
}

// Check rejects a trimmed id that would not match the column's stored ids.
func (sp Spellings) Check(c *Column, id string) error {
	stored := AsInteger
	switch {
	case slices.Contains(sp.Mixed, c.Name):
		return nil
	case slices.Contains(sp.Float, c.Name):
		stored = WithPoint
	case slices.Contains(sp.Comma, c.Name):
		stored = WithComma
	}
	own := SpellingOf(c, id)
	if c.Hashed && stored == AsInteger && WrittenAsFloat(id) { // such as 1.23457E+18
		own = WithPoint
	}
	switch {
	case own == NoNumber, own == stored:
		return nil
	case stored == AsInteger:
		return fmt.Errorf("the id %s would not match the same id without a %s, because the "+
			"schema lacks foldIds; write it as a whole number", Quoted(id), own.Separator())
	}
	return fmt.Errorf("the id %s would not match the stored ids, which have a %s, because the "+
		"schema lacks foldIds; write it as the text %s", Quoted(id), stored.Separator(),
		Quoted(stored.Of(id)))
}

// CheckInput applies Check to an input of a prediction request, if it affects the prediction.
func (sp Spellings) CheckInput(s *Schema, name string, v *Values) error {
	if !PredictsFromSpelling(s, name) {
		return nil
	}
	c := &s.Columns[s.column(name)]
	for k := range v.Len() {
		if err := sp.Check(c, strings.TrimSpace(v.text(k))); err != nil {
			return inputError(k, name, err)
		}
	}
	return nil
}

// PredictsFromSpelling reports whether the named column's Spelling affects predictions.
// An owner matters only to a model that reads the owner's earlier rows.
func PredictsFromSpelling(s *Schema, name string) bool {
	if s.FoldIDs || name == s.Label {
		return false
	}
	k := s.column(name)
	if k < 0 || !HashesIDs(&s.Columns[k]) {
		return false
	}
	return s.Columns[k].Feature() || NamesEntity(s, name) ||
		s.Columns[k].Owner && s.Problem() == Events ||
		slices.ContainsFunc(s.Columns, func(c Column) bool { return c.By == name })
}

// NamesEntity reports whether a column identifies an entity of the schema's history.
func NamesEntity(s *Schema, column string) bool {
	return s.History != nil && slices.ContainsFunc(s.History.By, func(entity string) bool {
		return slices.Contains(EntityColumns(s, entity), column)
	})
}
