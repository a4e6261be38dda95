package parse

import (
	"errors"
	"slices"
)

// SharedRows supplies the rows of a CSV file that the caller is already reading, so that one pass
// serves both. The reader then takes only the header and the format from its own input.
type SharedRows struct {
	Table *Table
	// Next calls Table.Next once. The reader may change the fields.
	Next func() (line int, fields []string, err error)
}

// share makes Next return the given rows, unless they are nil.
func (t *Table) share(rows *SharedRows) error {
	if rows == nil {
		return nil
	}
	if t.typed != nil || !slices.Equal(t.Header, rows.Table.Header) {
		return errors.New("the shared rows have another header")
	}
	t.shared = rows
	t.totals = nil // the caller's table rejects them
	return nil
}
