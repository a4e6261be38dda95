package acceptance

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
)

// hiddenInputs makes some inputs of a row missing. The zero value hides none.
type hiddenInputs struct {
	places  [][2]int    // start and end of each hidden input in a row
	missing schemas.Row // a row in which every value is missing
}

// removedInputs hides the inputs of the served model that the next release no longer reads. Such an
// input may be known only after the outcome. The stored rows still hold it, so no release without
// it could otherwise match the served model. The same holds for the history features of another
// horizon.
func removedInputs(served, next *schemas.Schema) hiddenInputs {
	h := hiddenInputs{missing: schemas.NewTerms(&schemas.Schema{}, served).Convert(nil)}
	if review.HistoryRetimed(served, next) {
		next = schemas.WithoutHistoryColumns(next)
	}
	for _, c := range served.Columns {
		if c.Feature() && c.Name != served.Label && !slices.ContainsFunc(next.Columns,
			func(kept schemas.Column) bool { return kept.Name == c.Name && kept.Feature() }) {
			from, to := served.Place(c.Name)
			h.places = append(h.places, [2]int{from, to})
		}
	}
	return h
}

// apply returns the rows without the hidden inputs. It does not modify its argument.
func (h hiddenInputs) apply(rows []schemas.Row) []schemas.Row {
	if len(h.places) == 0 {
		return rows
	}
	out := make([]schemas.Row, len(rows))
	for i, row := range rows {
		out[i] = slices.Clone(row)
		for _, p := range h.places {
			copy(out[i][p[0]:p[1]], h.missing[p[0]:])
		}
	}
	return out
}
