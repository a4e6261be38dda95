package inference

import (
	"fmt"
	"math"
	"strings"

	"choir.example/internal/data/schemas"
)

// checkHistoryKeys finds feedback that lacks part of the key of a table with history. An import
// cannot replace such a row, so the history would count it twice. Call it before filling in missing
// times.
func checkHistoryKeys(own *schemas.Schema, outcomes []outcome) error {
	keys := schemas.NewKeys(own)
	if own.History == nil || keys == nil {
		return nil
	}
	for _, o := range outcomes {
		var missing []string
		for _, name := range keys.Columns() {
			if at, _ := own.Place(name); math.IsNaN(o.Rows[0][at]) {
				missing = append(missing, name)
			}
		}
		if missing == nil {
			continue
		}
		return fmt.Errorf("row %d of the prediction lacks %s from the table's key, so the history would "+
			"count it twice after an import; predict again with %s, and send feedback for that prediction",
			o.row+1, strings.Join(missing, ", "), strings.Join(keys.Columns(), ", "))
	}
	return nil
}

// sumsOrders reports whether a model forecasts the totals of customers' orders. Its predictions are
// not cached, because they take no feedback.
func sumsOrders(s *schemas.Schema) bool {
	return s.Problem() == schemas.Totals && schemas.CustomerColumn(s) != ""
}

func errLineFeedback(s *schemas.Schema) error {
	return fmt.Errorf("table %s holds order lines, so feedback with a total would count them twice; "+
		"import the lines, or post them to /v2/tables/%[1]s/rows", s.Name)
}
