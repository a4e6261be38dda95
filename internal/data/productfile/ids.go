package productfile

import (
	"regexp"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

// IDs spells products' ids as a table spells its items.
type IDs struct {
	scans  int
	label  *schemas.Column
	listed map[string]bool // nil until it is needed
}

// NewIDs returns the spelling of a table whose label holds items.
func NewIDs(table *schemas.Schema) *IDs { return &IDs{label: table.LabelColumn()} }

// guardedNumber matches an id with the apostrophe that keeps spreadsheets from reading a number.
var guardedNumber = regexp.MustCompile(`^'\d`)

// Of returns the name that the table gives to the item in a cell.
func (d *IDs) Of(cell string) string {
	id := schemas.ItemName(cell)
	if guardedNumber.MatchString(id) && !d.lists(id) {
		id = id[1:]
	}
	folded := schemas.FoldedID(id)
	if len(d.label.Categories) == 0 { // the ids are numbers
		if number, err := strconv.ParseUint(folded, 10, 64); err == nil {
			return strconv.FormatUint(number, 10)
		}
	}
	if folded == id || d.lists(id) { // older tables list such spellings as they are
		return id
	}
	return folded
}

// maxScans is the number of lookups after which indexing the table's items pays.
const maxScans = 16

// lists reports whether the table's schema lists an item.
func (d *IDs) lists(id string) bool {
	if d.scans++; d.scans <= maxScans {
		return slices.Contains(d.label.Categories, id)
	}
	if d.listed == nil {
		d.listed = make(map[string]bool, len(d.label.Categories))
		for _, name := range d.label.Categories {
			d.listed[name] = true
		}
	}
	return d.listed[id]
}
