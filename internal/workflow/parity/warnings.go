package parity

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// InputMapping says how a foreign model gets the columns of a schema.
type InputMapping struct {
	Codes      []string // the columns whose categories it gets as their numbers
	ByIndex    []string // those of which it gets the place in the schema's list
	ByPosition bool     // whether it gets the columns in the schema's order, and not by their names
	Converted  bool     // whether a converter has written its file
	XGBoost    bool     // whether the file is XGBoost's own
}

// Doubts names the columns that a foreign model may have known otherwise than it gets them. Only
// the original's answers can tell.
func Doubts(m *model.Model, rows []schemas.Row, r InputMapping) (all []string) {
	var names, words, withMissing, zeros []string
	for _, in := range inputsOf(m.Schema, r.Codes) {
		names = append(names, in.Name)
		byIndex := slices.Contains(r.ByIndex, in.Name)
		switch how := in.encodingMismatch(); {
		case how != "" && (byIndex || in.Hashed):
			all = append(all, "column "+in.Name+": "+how)
		case byIndex && !in.hasNumericCategories():
			words = append(words, in.Name)
		}
		// A sparse matrix has no column names.
		if r.XGBoost && r.ByPosition && slices.ContainsFunc(rows, in.isZero) {
			zeros = append(zeros, in.Name)
		}
		at := slices.IndexFunc(rows, func(row schemas.Row) bool { return math.IsNaN(row[in.index]) })
		switch inputs := m.Schema.Inputs(); {
		case at < 0:
		case inputs == schemas.InputsRawNaN && r.Converted:
			withMissing = append(withMissing, in.Name)
		case inputs == schemas.InputsRaw && in.Kind == schemas.Category && !in.hasMissingInput(m, rows[at]):
			all = append(all, "column "+in.Name+": where it is missing, the model gets the most "+
				"frequent category; if it has learnt from the gaps, give them a category of their own")
		}
	}
	of := func(columns []string, warning string) {
		if columns != nil {
			all = append(all, FormatColumns(columns)+": "+warning)
		}
	}
	if r.ByPosition && len(names) > 1 {
		of(names, "the file does not name them, so the model gets them in this order; make "+
			"sure that it has learnt from them in the same")
	}
	of(words, "the file does not name the categories, so the model gets their places in the "+
		"schema's list; list them as its encoder numbered them, which is usually sorted")
	of(withMissing, "some values are missing, and converters may lose what trees have learnt from gaps; "+
		"check such rows with --answers")
	of(zeros, "some values are 0; if the model was trained on a sparse matrix, "+sparseAdvice)
	return all
}

// FormatColumns begins a warning about one or more columns.
func FormatColumns(names []string) string {
	const most = 20
	switch {
	case len(names) == 1:
		return "column " + names[0]
	case len(names) > most:
		return fmt.Sprintf("%s and %d more", FormatColumns(names[:most]), len(names)-most)
	}
	return "columns " + strings.Join(names, ", ")
}

// hasMissingInput reports whether a category that the row lacks has an input of its own.
func (in input) hasMissingInput(m *model.Model, row schemas.Row) bool {
	x, _ := m.Statistics.Matrix([]schemas.Row{row})
	at := slices.IndexFunc(m.Schema.FeatureColumns(),
		func(c schemas.Column) bool { return c.Name == in.Name })
	return int(x[at]) == len(in.Categories)
}

// Codes names the columns whose categories are numbers other than their places.
func Codes(s *schemas.Schema) (columns []string) {
	for _, in := range inputsOf(s, nil) {
		if in.Kind == schemas.Category && in.encodingMismatch() != "" {
			columns = append(columns, in.Name)
		}
	}
	return columns
}

// encodingMismatch says how a column's numbers become other ones, with the cure; empty if they do not.
func (in input) encodingMismatch() string {
	if in.Hashed {
		return "the graph gets choir's hash of each id; if the model has learnt from the ids " +
			"themselves, take hashed out of the schema"
	}
	first, hint := 0, "name the column in --codes"
	if in.Kind == schemas.ID { // 0 is a missing id
		first, hint = 1, "give the column min and max in place of its list"
	}
	if in.coded || !in.hasNumericCategories() {
		return ""
	}
	for place, name := range slices.Backward(in.Categories) {
		number, _ := strconv.ParseFloat(name, 64)
		if number != float64(first+place) {
			return fmt.Sprintf("unless the file lists these numbers, the model gets the place of each "+
				"category, such as %d for %.40s; if it has learnt from the numbers, %s", first+place, name,
				hint)
		}
	}
	return ""
}

func (in input) hasNumericCategories() bool {
	return !slices.ContainsFunc(in.Categories, func(name string) bool {
		_, err := strconv.ParseFloat(name, 64)
		return err != nil
	})
}
