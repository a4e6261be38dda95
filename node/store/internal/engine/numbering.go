package engine

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// A repair may recover an older version of the schema. If the items have been renumbered since, it
// would give the rows wrong items. A renumbered list therefore contains a placeholder of its own,
// the mark, which the directory records too. A schema without the mark is outdated.
const numberingName = "item numbering"

// MarkNumbering returns the mark that a renumbered list of items must contain.
func (tx *Tx) MarkNumbering() (string, error) {
	// The placeholders of removed values have no negative numbers.
	mark := schemas.Placeholder(-int(tx.db.lastBlob.Add(1)))
	return mark, tx.PutValue(numberingName, []byte(mark))
}

// lacksNumberingMark reports whether the schema has other item numbers than the directory.
func (tx *Tx) lacksNumberingMark() bool {
	v := tx.findValue(numberingName)
	return v != nil && tx.schema != nil &&
		!slices.Contains(tx.schema.LabelColumn().Categories, string(v.inline))
}

// dropUnusedNumberingMark runs before a commit. A table without rows may get any schema.
func (tx *Tx) dropUnusedNumberingMark() {
	if tx.newSchema && len(tx.base.state.Blocks) == 0 && tx.lacksNumberingMark() {
		tx.RemoveValue(numberingName)
	}
}
