package parity

import (
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

const sparseAdvice = "XGBoost treated zeros as missing values. To fix this, either train the " +
	"model on a dense array, or replace zeros with empty fields in the validation rows and in all " +
	"prediction inputs"

// isZero reports whether the model receives 0 for this column of the row.
func (in input) isZero(row schemas.Row) bool {
	value := row[in.index]
	if !in.coded || math.IsNaN(value) || int(value) >= len(in.Categories) {
		return value == 0
	}
	code, err := strconv.ParseFloat(in.Categories[int(value)], 64)
	return err == nil && code == 0
}

// zerosAsMissing tests whether the imported model's predictions differ from the original's because
// the original treats zeros as missing values. If so, it returns a hint for the user. Otherwise it
// returns "".
func (c *comparison) zerosAsMissing(differing []int) string {
	const maxRows = 50
	differing = differing[:min(len(differing), maxRows)]
	inputs := inputsOf(c.Model.Schema, c.Mapping.Codes)
	var rows []schemas.Row
	for _, at := range differing {
		row := slices.Clone(c.Rows[at])
		for _, in := range inputs {
			if in.Kind != schemas.ID && in.isZero(row) {
				row[in.index] = math.NaN()
			}
		}
		rows = append(rows, row)
	}
	// The error can be ignored. If the model rejects the modified rows, `got` is empty, and the
	// function returns no hint.
	got, _ := c.predict(rows)
	fixed := 0
	for i := range got {
		if c.agree(got[i], c.want[differing[i]]) {
			fixed++
		}
	}
	if 4*fixed < 3*len(differing) {
		return ""
	}
	return "the predictions match if zeros are treated as missing, so the model was probably " +
		"trained on a sparse matrix, where " + sparseAdvice
}
