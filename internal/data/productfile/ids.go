package productfile

import (
	"strconv"

	"choir.example/internal/data/schemas"
)

// IDs spells products' ids as a table spells its items.
type IDs struct {
	table  *schemas.Schema
	label *schemas.Column
	listed map[string]bool // nil until it is needed
}

// NewIDs returns the spelling of a table whose label holds items.
func NewIDs(table *schemas.Schema) *IDs { return &IDs{table: table, label: table.LabelColumn()} }

// Of returns the name that the table gives to the item in a cell.
func (d *IDs) Of(cell string) string {
	id := schemas.ItemName(cell)
	folded := schemas.FoldedID(id)
	if len(d.label.Categories) == 0 { // the ids are numbers
		if number, err := strconv.ParseUint(folded, 10, 64); err == nil {
			return strconv.FormatUint(number, 10)
		}
	}
	if folded == id {
		return id
	}
	if !d.lists(id) && (d.table.FoldIDs || d.lists(folded)) {
		return folded
	}
	return id
}

// lists reports whether the table's schema lists an item.
func (d *IDs) lists(id string) bool {
	if d.listed == nil {
		d.listed = map[string]bool{}
		for _, name := range d.label.Categories {
			d.listed[schemas.Composed(name)] = true
		}
	}
	return d.listed[id]
}
