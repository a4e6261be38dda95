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

// inputAssumptions describes columns whose encoding may differ from the one that an imported model
// was trained on. The only way to be sure is to compare the predictions of the imported model with
// those of the original model.
func inputAssumptions(m *model.Model, rows []schemas.Row, r InputMapping) (all []string) {
	var words, withMissing, zeros []string
	for _, in := range inputsOf(m.Schema, r.Codes) {
		byIndex := slices.Contains(r.ByIndex, in.Name)
		switch how := in.encodingMismatch(); {
		case how != "" && (byIndex || in.Hashed):
			all = append(all, "column "+in.Name+": "+how)
		case byIndex && !in.hasNumericCategories():
			words = append(words, in.Name)
		}
		// An XGBoost model that was trained on a sparse matrix treats zeros as missing. A sparse
		// matrix has no column names, so warn about zeros only if the model file has none either.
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
			all = append(all, "column "+in.Name+": missing values are replaced by the most frequent "+
				"category; if the model was trained with missing values, give them a category of their own")
		}
	}
	warn := func(columns []string, warning string) {
		if columns != nil {
			all = append(all, FormatColumns(columns)+": "+warning)
		}
	}
	warn(words, "the model file has no category names, so each category is passed as its index in "+
		"the schema's list; list the categories in the order used by the model's encoder, which is "+
		"usually sorted")
	warn(withMissing, "some values are missing, and converters may not preserve how trees handle "+
		"missing values")
	warn(zeros, "some values are 0; if the model was trained on a sparse matrix, "+sparseAdvice)
	return all
}

// outputAssumption returns a text if a classifier's outputs look like probabilities, although choir
// treats them as logits. Otherwise it returns "". The importer recognises most models that output
// probabilities, but it misses unusual formulas such as (cos+1)/2.
func outputAssumption(m *model.Model, rows []schemas.Row) string {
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
	return fmt.Sprintf("the model's outputs may be probabilities (they are between 0 and 1 on all "+
		"%d sampled rows), but choir interprets them as logits; if they are probabilities, export the "+
		"model with .clamp(0, 1) as its last step", len(rows))
}

// FormatColumns formats column names as the prefix of a warning, such as "columns a, b".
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

// hasMissingInput reports whether the model encodes a missing value in this column as a separate
// category. The caller must pass a row in which the column's value is missing.
func (in input) hasMissingInput(m *model.Model, row schemas.Row) bool {
	x, _ := m.Statistics.Matrix([]schemas.Row{row})
	at := slices.IndexFunc(m.Schema.FeatureColumns(),
		func(c schemas.Column) bool { return c.Name == in.Name })
	return int(x[at]) == len(in.Categories)
}

// encodingMismatch checks whether the model receives hashes or category indices in place of a
// column's original numbers. If so, it returns a text that explains this and how to fix it.
// Otherwise it returns "".
func (in input) encodingMismatch() string {
	if in.Hashed {
		return "choir hashes each id before passing it to the model; if the model was trained on the " +
			"raw ids, remove the column's hashed setting from the schema"
	}
	first, hint := 0, "add the column to --codes"
	// In an id column, index 0 is reserved for a missing id, so the listed ids start at index 1.
	if in.Kind == schemas.ID {
		first, hint = 1, "replace the column's list of categories with min and max"
	}
	if in.coded || !in.hasNumericCategories() {
		return ""
	}
	for place, name := range slices.Backward(in.Categories) {
		number, _ := strconv.ParseFloat(name, 64)
		if number != float64(first+place) {
			return fmt.Sprintf("the categories are numbers, but the model receives each category's index "+
				"instead (%d for category %.40s), unless the model file lists the categories. If the model "+
				"was trained on the numbers themselves, %s",
				first+place, name,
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
