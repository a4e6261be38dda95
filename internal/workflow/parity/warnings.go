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

// inputWarnings names the columns that an imported model may have been trained on in another form
// than it gets them. Only a comparison with the original's predictions can tell.
func inputWarnings(m *model.Model, rows []schemas.Row, r InputMapping) (all []string) {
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
		at := slices.IndexFunc(rows,
			func(row schemas.Row) bool { return math.IsNaN(row[in.index]) })
		switch inputs := m.Schema.Inputs(); {
		case at < 0:
		case inputs == schemas.InputsRawNaN && r.Converted:
			withMissing = append(withMissing, in.Name)
		case inputs == schemas.InputsRaw && in.Kind == schemas.Category &&
			!in.hasMissingInput(m, rows[at]):
			all = append(all, "column "+in.Name+": where it is missing, the model gets the most "+
				"frequent category; if it has learnt from the gaps, give them a category of their own")
		}
	}
	warn := func(columns []string, warning string) {
		if columns != nil {
			all = append(all, FormatColumns(columns)+": "+warning)
		}
	}
	if r.ByPosition && len(names) > 1 {
		warn(names, "the file does not name them, so the model gets them in this order; make "+
			"sure that it has learnt from them in the same")
	}
	warn(words, "the file does not name the categories, so the model gets their places in the "+
		"schema's list; list them as its encoder numbered them, which is usually sorted")
	warn(withMissing, "some values are missing, and converters may lose what trees have "+
		"learnt from gaps; check such rows with --answers")
	warn(zeros, "some values are 0; if the model was trained on a sparse matrix, "+sparseAdvice)
	return all
}

// outputWarning warns if a classifier's logits look like probabilities, or returns "". The import
// recognises most graphs that end in probabilities, but not, for instance, (cosine + 1) / 2.
func outputWarning(m *model.Model, rows []schemas.Row) string {
	const minRows, maxRows = 20, 200
	kind := m.Schema.LabelColumn().Kind
	if len(rows) < minRows || kind != schemas.Boolean && kind != schemas.Category {
		return ""
	}
	predictor, logits := m.Predictor(), make([]float32, m.Network.Outputs())
	x, rows := make([]float32, m.Network.Inputs()), Sample(rows, maxRows)
	for _, row := range rows {
		m.Statistics.Features(row, x)
		predictor.Predict(x, logits)
		if slices.Min(logits) < 0 || slices.Max(logits) > 1 {
			return ""
		}
	}
	return fmt.Sprintf("the model's outputs count as logits, but lie between 0 and 1 on %d rows; "+
		"if they are probabilities, export the model with .clamp(0, 1) at its end", len(rows))
}

// FormatColumns names one or more columns at the start of a warning.
func FormatColumns(names []string) string {
	const maxNames = 20
	switch {
	case len(names) == 1:
		return "column " + names[0]
	case len(names) > maxNames:
		return fmt.Sprintf("%s and %d more", FormatColumns(names[:maxNames]), len(names)-maxNames)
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

// encodingMismatch says how a column's numbers reach the model as other numbers, and how to fix
// that. It is empty if they do not.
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
