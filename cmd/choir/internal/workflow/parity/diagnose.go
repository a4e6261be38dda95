package parity

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// diagnose returns a hint with the likely cause of the mismatches and its fix. It tries the most
// reliable diagnoses first.
func (c *comparison) diagnose(differing []int) string {
	return cmp.Or(c.wrongOutputKind(), c.wrongRowOrder(), c.swappedColumns(differing),
		c.zerosAsMissing(differing), c.suspectColumn(differing), c.unmatchedCategories(""),
		c.misreadCodes(),
		"check that: (1) the reference predictions are unrounded; (2) they follow the row order and "+
			"the schema's class order; (3) the graph includes all of the model's preprocessing; (4) the "+
			"schema lists columns and categories in the model's order. If onnxruntime also gives "+
			"different predictions, the converter has a bug")
}

// wrongOutputKind returns a hint if the original and the imported model seem to output different
// kinds of values, such as class labels and probabilities. Otherwise it returns "".
func (c *comparison) wrongOutputKind() string {
	if c.label.Kind == schemas.Numeric {
		return c.missingLinkFunction()
	}
	fractional := func(p float64) bool { return p > 0 && p < 1 }
	if !slices.ContainsFunc(slices.Concat(c.want...), fractional) {
		return "the reference predictions are all 0 or 1; write probabilities instead, such as the " +
			"output of predict_proba"
	}
	allBecome := func(change func(float64) float64) bool {
		for i, want := range c.want {
			if len(want) > 1 || !c.agree(c.got[i], []float64{change(want[0])}) {
				return false
			}
		}
		return true
	}
	switch {
	case allBecome(func(p float64) float64 { return 1 - p }):
		return "the two classes are swapped; write the probabilities of the second class, or name the " +
			"model's positive class with --positive"
	case allBecome(func(p float64) float64 { return 1 / (1 + math.Exp(-p)) }):
		return "choir interprets the graph's output as a logit; if the output is a probability, export " +
			"the model again with a logit or a sigmoid as its last step"
	}
	return ""
}

// wrongRowOrder returns a hint if the original and the imported model have the same predictions,
// but in a different order. Otherwise it returns "". It skips the check for very few rows, because
// the predictions could then match by coincidence.
func (c *comparison) wrongRowOrder() string {
	const minRows = 10
	if len(c.Rows) < minRows {
		return ""
	}
	for k := range c.want[0] {
		got, want := sortedColumn(c.got, k), sortedColumn(c.want, k)
		for i := range got {
			if !c.agree(got[i:i+1], want[i:i+1]) {
				return ""
			}
		}
	}
	return "the predictions match after sorting, so the reference predictions are not in row order; " +
		"write them in the order of the rows, or put them in a column of the rows file"
}

func sortedColumn(rows [][]float64, k int) (column []float64) {
	for _, row := range rows {
		column = append(column, row[k])
	}
	slices.Sort(column)
	return column
}

// unmatchedCategories returns a hint about categories that the model has but the schema lacks. It
// describes the named column or, if the name is empty, the first column with such categories.
func (c *comparison) unmatchedCategories(column string) string {
	for _, u := range c.Unmatched {
		if u.Model != nil && (column == "" || column == u.Column) {
			return fmt.Sprintf("the likely cause is column %s: %v", u.Column, u)
		}
	}
	return ""
}

// missingLinkFunction returns a hint if the imported model seems to output the logarithm of the
// original model's predictions. Otherwise it returns "".
func (c *comparison) missingLinkFunction() string {
	var linearError, expError float64
	for i, want := range c.want {
		linearError += math.Abs(c.got[i][0] - want[0])
		expError += math.Abs(math.Exp(c.got[i][0]) - want[0])
	}
	if !(expError < linearError/4) {
		return ""
	}
	return "the graph outputs the logarithm of the reference predictions, as skl2onnx does for a " +
		"Poisson loss; append an Exp node, or distil a student with --teacher-outputs"
}

// input describes a schema column that the model reads as a single value.
type input struct {
	*schemas.Column
	index int // index of the column's value in a row
	// `coded` is true if the column's categories are numeric codes, such as shop number 205, and
	// the model receives the code itself. Otherwise the model receives the category's index in the
	// schema.
	coded bool
}

func inputsOf(s *schemas.Schema, codes []string) (all []input) {
	for i := range s.Columns {
		c := &s.Columns[i]
		from, to := s.Place(c.Name)
		if s.Image == nil && c.Feature() && c.Name != s.Label && to == from+1 {
			all = append(all, input{c, from, slices.Contains(codes, c.Name)})
		}
	}
	return all
}

// swappedColumns returns a hint if two numeric columns seem to be mixed up. It swaps each pair of
// columns, and checks whether the imported model then agrees with the original model.
func (c *comparison) swappedColumns(differing []int) string {
	const triedRows, maxColumns = 8, 60
	numbers := slices.DeleteFunc(inputsOf(c.Model.Schema, c.Mapping.Codes),
		func(in input) bool { return in.Kind != schemas.Numeric })
	if len(differing) < triedRows || len(numbers) > maxColumns {
		return ""
	}
	for i, a := range numbers {
		for _, b := range numbers[:i] {
			var rows []schemas.Row
			for _, at := range differing[:triedRows] {
				row := slices.Clone(c.Rows[at])
				row[a.index], row[b.index] = row[b.index], row[a.index]
				rows = append(rows, row)
			}
			// The error is ignored. If the model rejects the modified rows, there are no
			// predictions, and this pair of columns is not reported.
			got, _ := c.predict(rows)
			fixed := 0
			for k := range got {
				if c.agree(got[k], c.want[differing[k]]) {
					fixed++
				}
			}
			if 4*fixed >= 3*triedRows {
				return fmt.Sprintf("the model expects columns %s and %s in the opposite order; swap them in "+
					"the schema", b.Name, a.Name)
			}
		}
	}
	return ""
}

// groupCount holds two counts for a group of rows, such as the rows with the same value in one
// column. `rows` is the size of the group. `differing` is the number of rows for which the imported
// and the original model disagree.
type groupCount struct{ rows, differing float64 }

// squaredError measures how mixed the group is. It scores each mismatching row as 1 and each
// matching row as 0, and returns the sum of the squared deviations from the mean score. The result
// is 0 if all rows match or all rows mismatch.
func (t groupCount) squaredError() float64 { return t.differing * (1 - t.differing/t.rows) }

// missingValue is the map key that stands for a missing value (NaN) when rows are grouped by a
// column's value.
const missingValue = -1

// suspectColumn finds the column whose values best explain which rows mismatch, and returns a hint
// about it.
func (c *comparison) suspectColumn(differing []int) (hint string) {
	// Each column is scored by how well its values separate the mismatching rows from the matching
	// ones (adjusted R²). A column is reported only if it scores above 0.25.
	best := .25
	all := groupCount{float64(len(c.Rows)), float64(len(differing))}
	for _, in := range inputsOf(c.Model.Schema, c.Mapping.Codes) {
		groups := map[float64]groupCount{}
		for i, row := range c.Rows {
			value := row[in.index]
			switch {
			case math.IsNaN(value):
				value = missingValue
			case in.Kind == schemas.Numeric:
				value = 0
			}
			t := groups[value]
			t.rows++
			if _, differs := slices.BinarySearch(differing, i); differs {
				t.differing++
			}
			groups[value] = t
		}
		left := 0.0
		for _, t := range groups {
			left += t.squaredError()
		}
		explained := 1 - left/(all.rows-float64(len(groups)))/(all.squaredError()/(all.rows-1))
		if explained > best {
			best, hint = explained, in.hint(groups[missingValue].differing >= .9*all.differing)
			hint = cmp.Or(c.unmatchedCategories(in.Name), hint)
		}
	}
	return hint
}

func (in input) hint(whereMissing bool) string {
	text := "the likely cause is column " + in.Name + ": "
	switch {
	case whereMissing || in.Kind == schemas.Numeric:
		return text + "predictions differ in rows where this column is empty. Replace missing values " +
			"with a category of their own, both in the training data and in these rows, or distil a " +
			"student with --teacher-outputs"
	case in.encodingMismatch() != "":
		return text + in.encodingMismatch()
	}
	return text + "list its categories in the model's order and with the model's spelling"
}

// misreadCodes returns a hint if a column of numeric codes, such as shop numbers, is encoded
// wrongly. The imported model then receives an index or a hash instead of the code itself. This can
// make every prediction differ from the original model's.
func (c *comparison) misreadCodes() string {
	for _, in := range inputsOf(c.Model.Schema, c.Mapping.Codes) {
		if how := in.encodingMismatch(); how != "" {
			return "a likely cause is column " + in.Name + ": " + how
		}
	}
	return ""
}
