package validate

import (
	"strings"

	"choir.example/internal/data/schemas"
)

// thousands detects an id such as 1.000 that would be read as 1, although its point may separate
// thousands. Tables have always stored such keys and listed ids as 1, so the file is refused.
type thousands struct {
	id   string // the first such id
	line int
	// padded is the first id that ends in .000. If others do too, and no number lacks those
	// decimals, the export writes all numbers with three decimals.
	padded            string
	several, unpadded bool
}

// dropsFractions reports whether column c reads the id 77.0 as 77 without parsing it as a number.
func dropsFractions(s *schemas.Schema, c *schemas.Column) bool {
	return Identifies(c) && (c.Kind != schemas.ID || len(c.Categories) > 0 || schemas.FoldsIDs(s, c))
}

// observe records the trimmed text of an id in column c.
func (t *thousands) observe(line int, c *schemas.Column, text string) {
	if text == "" || text[0] < '0' || text[0] > '9' {
		return
	}
	whole, padded := strings.CutSuffix(text, ".000")
	if !padded || !schemas.IsInteger(whole) {
		t.unpadded = t.unpadded || schemas.IsInteger(strings.ReplaceAll(text, ".", ""))
		return
	}
	if t.padded == "" {
		t.padded = strings.Clone(text)
	}
	t.several = t.several || text != t.padded
	if t.id == "" && schemas.MayGroupThousands(c, text) {
		t.id = strings.Clone(text)
		t.line = line
	}
}

func (t *thousands) check() *Warning {
	if t.id == "" || t.several && !t.unpadded {
		return nil
	}
	// A warning may be stored, so it does not quote the id.
	return &Warning{Kind: Spelling, Level: Certain, Line: t.line,
		Message: "this id ends in .000, which would be dropped as in 7.000 for 7, but the " +
			"point may separate thousands",
		Hint: "export ids without separators or decimals"}
}
