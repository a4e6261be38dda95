package columntable

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
)

// Meaning says how a value of the label counts.
type Meaning string

const (
	Yes     Meaning = "yes"
	No      Meaning = "no"
	Pending Meaning = "pending"
	Known   Meaning = "known" // a class, an item or a number
)

// Value is a value of the label, or several values that mean the same.
type Value struct {
	Text    string  `json:"value"`
	Rows    int     `json:"rows"`
	Meaning Meaning `json:"meaning"`
}

// The texts that stand for empty cells, and for values that are not listed one by one.
const emptyValue, otherValues = "(empty)", "(other values)"

// MaxValues is the largest number of values that are listed one by one.
const MaxValues = 30

// ByFrequency returns a column's values, most frequent first.
func ByFrequency(counts map[string]int) []string {
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], strings.Compare(a, b))
	})
}

func labelValues(
	label *schemas.Column, cells infer.Summary, rows int, positive string,
) (values []Value) {
	// Dates, amounts and the like are examples of cells, and not outcomes to review.
	listed := !cells.Personal && (!label.Filled || len(cells.Counts) <= 2) &&
		label.Kind != schemas.Numeric &&
		(label.Kind == schemas.Boolean || len(cells.Counts) <= MaxValues)
	others := map[Meaning]int{}
	for _, text := range ByFrequency(cells.Counts) {
		v := Value{text, cells.Counts[text], meaningOf(label, text, positive)}
		if (listed || v.Meaning == Pending) && len(values) < MaxValues {
			values = append(values, v)
		} else {
			others[v.Meaning] += v.Rows
		}
	}
	for _, text := range ByFrequency(cells.Pending) {
		values = append(values, Value{text, cells.Pending[text], Pending})
		rows -= cells.Pending[text]
	}
	if cells.Counts == nil {
		others[meaningOf(label, "1", "")] = rows - cells.Empty
	}
	if label.Filled {
		values = append(values, Value{"(error cells)", cells.Failures, Pending})
		cells.Empty -= cells.Failures
	}
	empty := emptyValue
	if label.Remarks {
		empty = "(empty or a remark)"
	}
	values = append(values, Value{empty, cells.Empty, meaningOf(label, "", positive)})
	for _, meaning := range []Meaning{Yes, No, Known, Pending} {
		values = append(values, Value{otherValues, others[meaning], meaning})
	}
	values = slices.DeleteFunc(values, func(v Value) bool { return v.Rows == 0 })
	if len(values) == 1 && values[0].Text == otherValues {
		return nil
	}
	return values
}

// meaningOf reads a cell of the label as an import does.
func meaningOf(label *schemas.Column, text, positive string) Meaning {
	var x [1]float64
	switch {
	case text != "" && schemas.IsPending(label, text),
		!label.Filled && schemas.IsEmptyCell(label, text):
		return Pending
	case label.Kind != schemas.Boolean:
		return Known
	case positive != "" && strings.EqualFold(text, positive):
		return Yes
	case positive != "" && (schemas.IsBoolean(positive) || text == "1"):
		return No
	case schemas.FromText(label, text, x[:]) == nil && x[0] == 1:
		return Yes
	}
	return No
}
