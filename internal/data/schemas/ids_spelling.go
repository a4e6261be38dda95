package schemas

import (
	"fmt"
	"slices"
	"strings"
)

// Spellings says how a table without FoldIDs has written the numbers among its hashed ids. A column
// in neither list has integers such as 77, as far as the table knows.
type Spellings struct {
	Float []string `json:"float,omitempty"` // the columns with ids such as 77.0
	Mixed []string `json:"mixed,omitempty"` // the columns in which the node owner accepted both
}

// HashesSpelling reports whether column c gives 77 and 77.0 different hashes.
func HashesSpelling(s *Schema, c *Column) bool { return c.Hashed && !s.FoldIDs }

// IsInteger reports whether a trimmed id is written like 77 or -77.
func IsInteger(id string) bool {
	digits := strings.TrimPrefix(id, "-")
	return digits != "" && strings.Trim(digits, "0123456789") == ""
}

// Check rejects a trimmed id that would not match the column's stored ids.
func (sp Spellings) Check(column, id string) error {
	float := slices.Contains(sp.Float, column)
	switch {
	case slices.Contains(sp.Mixed, column):
	case float && IsInteger(id):
		return fmt.Errorf("the id %s would not match the stored ids, which have a decimal point, "+
			"because the schema lacks foldIds; write it as the text %s", Quoted(id),
			Quoted(id+".0"))
	case !float && WrittenAsFloat(id):
		return fmt.Errorf("the id %s would not match the same id without a decimal point, because the "+
			"schema lacks foldIds; write it as a whole number", Quoted(id))
	}
	return nil
}

// CheckInput applies Check to an input of a prediction request.
func (sp Spellings) CheckInput(name string, v *Values) error {
	for k := range v.Len() {
		if err := sp.Check(name, strings.TrimSpace(v.text(k))); err != nil {
			return inputError(k, name, err)
		}
	}
	return nil
}

// PredictsFromSpelling reports whether 77 and 77.0 in the named column give different predictions.
// An owner matters only to a model that reads the owner's earlier rows.
func PredictsFromSpelling(s *Schema, name string) bool {
	if s.FoldIDs || name == s.Label {
		return false
	}
	k := s.column(name)
	if k < 0 || !s.Columns[k].Hashed {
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
