package schemas

import (
	"errors"
	"math"
	"strings"

	"choir.example/internal/data/textvalue"
)

// An entity column with Column.Keep stores each id after its hash, as package textvalue packs it.
// Only the hash identifies the entity. Rows from before the setting have NaN in place of the id.
const (
	maxKeptID    = 192 // bytes
	keptIDValues = 1 + maxKeptID/6
)

// KeepsID reports whether a column of kind Key stores its ids beside their hashes.
func KeepsID(c *Column) bool { return c.Kind == Key && c.Keep }

// KeptID returns the id in the values of a column of kind Key, or "" if they have none.
func KeptID(values []float64) string {
	if len(values) == keyValues {
		return ""
	}
	return textvalue.TextOf(values[keyValues:])
}

// ClearKeptID leaves only the hash in the values of a column of kind Key.
func ClearKeptID(values []float64) { clear(values[keyValues:]) }

// keepID shortens a long id, and marks it with an ellipsis.
func keepID(id string, into []float64) {
	if id = strings.ToValidUTF8(id, "?"); len(id) > maxKeptID {
		id = strings.ToValidUTF8(id[:maxKeptID-len("…")], "") + "…"
	}
	textvalue.PutText(into, id)
}

func checkKeptID(values []float64) error {
	if len(values) == 0 || math.IsNaN(values[0]) ||
		values[0] <= 0 && values[0] >= -maxKeptID && textvalue.IsValid(values, 0) {
		return nil
	}
	return errors.New("the stored id is malformed")
}
