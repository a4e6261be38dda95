package parity

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// diagnose returns the likely cause of mismatches and its fix. More certain causes come first.
func (c *comparison) diagnose(differing []int) string {
	return cmp.Or(c.wrongOutputKind(), c.wrongRowOrder(), c.swappedColumns(differing),
		c.zerosAsMissing(differing), c.suspectColumn(differing), c.unmatchedCategories(""),
		c.misreadCodes(),
		"check that the answers are unrounded, and in the order of the rows and the schema's "+
			"classes; that the graph has all of the model's preprocessing; and that the schema has its "+
			"columns and categories in the model's order. If onnxruntime differs too, the converter "+
			"is at fault")
}

// wrongOutputKind detects reference predictions of another kind than the model's.
func (c *comparison) wrongOutputKind() string {
	if c.label.Kind == schemas.Numeric {
		return c.missingLinkFunction()
	}
	fractional := func(p float64) bool { return p > 0 && p < 1 }
	if !slices.ContainsFunc(slices.Concat(c.want...), fractional) {
		return "the answers are all 0 or 1; write the probabilities, as predict_proba gives them"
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
		return "the two classes are exchanged; write the answers for the second, or name the model's " +
			"class for true with --positive"
	case allBecome(func(p float64) float64 { return 1 / (1 + math.Exp(-p)) }):
		return "choir takes the graph's output for a logit; if it is a probability, export the model " +
			"so that it ends in its logit or in a sigmoid"
	}
	return ""
}

// wrongRowOrder detects correct predictions in the wrong order. It needs enough rows to rule out
// coincidence.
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
	return "the answers agree when both are sorted, so they are in another order than the rows; " +
		"write them in the order of the file, or put them into a column of it"
}

func sortedColumn(rows [][]float64, k int) (column []float64) {
	for _, row := range rows {
		column = append(column, row[k])
	}
	slices.Sort(column)
	return column
}

// unmatchedCategories names a column's categories that the model knows and the schema lacks.
// Without a column, it takes the first that has any.
func (c *comparison) unmatchedCategories(column string) string {
	for _, u := range c.Unmatched {
		if u.Model != nil && (column == "" || column == u.Column) {
			return fmt.Sprintf("the likely cause is column %s: %v", u.Column, u)
		}
	}
	return ""
}

// missingLinkFunction detects a model that predicts the logarithm of the original's numbers.
func (c *comparison) missingLinkFunction() string {
	var linearError, expError float64
	for i, want := range c.want {
		linearError += math.Abs(c.got[i][0] - want[0])
		expError += math.Abs(math.Exp(c.got[i][0]) - want[0])
	}
	if !(expError < linearError/4) {
		return ""
	}
	return "the graph gives the logarithm of the answers, as skl2onnx does for a Poisson loss; " +
		"append an Exp node, or distil a student with --teacher-outputs"
}

// input is a column that the model reads as one value.
type input struct {
	*schemas.Column
	index int  // of its value in a row
	coded bool // whether the graph gets its categories as numbers, not as indices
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

// swappedColumns finds two numeric columns whose exchange gives the original's predictions.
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
			got, _ := c.predict(rows) // an exchange that the model refuses is not the fix
			fixed := 0
			for k := range got {
				if c.agree(got[k], c.want[differing[k]]) {
					fixed++
				}
			}
			if 4*fixed >= 3*triedRows {
				return fmt.Sprintf("the model has the columns %s and %s in the other order; exchange "+
					"them in the schema", b.Name, a.Name)
			}
		}
	}
	return ""
}

// groupCount counts rows, and those of them that differ.
type groupCount struct{ rows, differing float64 }

// squaredError is the squared error of predicting which rows differ by their share.
func (t groupCount) squaredError() float64 { return t.differing * (1 - t.differing/t.rows) }

// missingValue stands for NaN among the values of a column.
const missingValue = -1

// suspectColumn finds the column whose values best predict which rows differ.
func (c *comparison) suspectColumn(differing []int) (hint string) {
	// The share of the variance that a column must explain, adjusted for its number of groups.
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
		return text + "the rows differ where it is missing. Fill it in before the model and in the " +
			"rows, as a category of its own; or distil a student with --teacher-outputs"
	case in.encodingMismatch() != "":
		return text + in.encodingMismatch()
	}
	return text + "list its values in the model's order, and spell them as the model does"
}

// misreadCodes names a column that the graph may know by other numbers. It can make all rows
// differ.
func (c *comparison) misreadCodes() string {
	for _, in := range inputsOf(c.Model.Schema, c.Mapping.Codes) {
		if how := in.encodingMismatch(); how != "" {
			return "a likely cause is column " + in.Name + ": " + how
		}
	}
	return ""
}
