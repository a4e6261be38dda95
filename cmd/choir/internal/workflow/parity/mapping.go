package parity

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// InputMapping describes how the columns of a schema are passed to an imported model.
type InputMapping struct {
	// Codes lists the columns whose categories are numbers that are passed to the model unchanged,
	// such as 205 for store 205.
	Codes      []string
	ByIndex    []string // columns whose categories are passed as indices in the schema's list
	ByPosition bool     // columns are matched by their order in the schema, not by name
	Converted  bool     // the model file was written by a converter
	XGBoost    bool     // the model file is in XGBoost's native format
}

// An Importer imports the same model file again with different settings.
type Importer func(model.ONNXSource) (*model.Model, error)

// ProbeInputs tests whether the imported model m identifies columns and categories by position or
// by name. The test permutes the names in the schema and imports the model file again. If the model
// is unchanged, it uses positions.
//
// If the test is impossible or too expensive, ProbeInputs assumes that the model uses positions.
// The test's cost is estimated from the size of the model file (fileBytes).
func ProbeInputs(
	m *model.Model, from model.ONNXSource, fileBytes int64, reimport Importer,
) InputMapping {
	// maxBytes limits how often the model file is imported again. The file's size times the number
	// of imports must not exceed maxBytes.
	const maxBytes = 256 << 20
	r := InputMapping{Codes: from.Codes}
	if m.Schema.Image != nil {
		return r
	}
	size, left := max(fileBytes, 4*int64(len(m.Params))), int64(maxBytes)
	ignores := func(columns []schemas.Column, codes []string) bool {
		schema, other := *from.Schema, from
		schema.Columns, other.Schema, other.Codes = columns, &schema, codes
		if left -= size; left < 0 || schema.Validate() != nil {
			return true
		}
		probed, err := reimport(other)
		return err == nil && slices.Equal(probed.Params, m.Params)
	}
	r.ByPosition = ignores(rotateNames(from.Schema, from.Codes))
	for i, c := range from.Schema.Columns {
		if len(c.Categories) < 2 || c.Name == from.Schema.Label || c.Part != "" {
			continue
		}
		columns := slices.Clone(from.Schema.Columns)
		columns[i].Categories = slices.Concat(c.Categories[1:], c.Categories[:1])
		if ignores(columns, from.Codes) {
			r.ByIndex = append(r.ByIndex, c.Name)
		}
	}
	return r
}

// rotateNames returns a copy of the schema's columns in which each input column is renamed to the
// name of the next input column. `codes` is a list of column names. The second result is a copy of
// that list with the new names.
func rotateNames(s *schemas.Schema, codes []string) ([]schemas.Column, []string) {
	columns, codes := slices.Clone(s.Columns), slices.Clone(codes)
	var inputs []int
	for i, c := range columns {
		if c.Feature() && c.Name != s.Label {
			inputs = append(inputs, i)
		}
	}
	names := map[string]string{}
	for k, i := range inputs {
		columns[i].Name = s.Columns[inputs[(k+1)%len(inputs)]].Name
		names[s.Columns[i].Name] = columns[i].Name
	}
	for i, name := range codes {
		codes[i] = names[name]
	}
	return columns, codes
}

// InferCodes finds out how an imported model reads columns whose categories are numbers, such as
// store 205. The model may expect either the number itself (the "code") or the category's index.
// InferCodes imports the model repeatedly, trying both encodings for these columns. It returns the
// model that best matches the original's predictions, and the columns that this model reads as
// codes.
//
// If no attempt matches better than cfg.Model, InferCodes returns cfg.Model and no columns. It
// ignores errors, because Check reports them.
func InferCodes(
	cfg Config, from model.ONNXSource, reimport Importer,
) (best *model.Model, codes []string) {
	// maxVaried limits how often the model is imported again. The first maxVaried columns are tried
	// with both encodings: the category's index, and the category's original number. All other
	// columns use the original number.
	const maxVaried = 4
	best, columns, sample := cfg.Model, CodeColumns(cfg.Model.Schema), cfg.sample()
	fewest := countMismatches(sample)
	// Try each combination of encodings. If bit i of byIndex is set, column i is passed as a
	// category index; otherwise it is passed as the number itself.
	for byIndex := range 1<<min(len(columns), maxVaried) - 1 {
		if fewest == 0 {
			break
		}
		from.Codes = nil
		for i, name := range columns {
			if byIndex>>i&1 == 0 {
				from.Codes = append(from.Codes, name)
			}
		}
		m, err := reimport(from)
		if err != nil {
			break
		}
		sample.Model = m
		if n := countMismatches(sample); n < fewest {
			best, codes, fewest = m, from.Codes, n
		}
	}
	return best, codes
}

// countMismatches returns the number of rows whose predictions differ from the original's. If the
// comparison fails, every row counts as a mismatch.
func countMismatches(cfg Config) int {
	_, differing, err := newComparison(cfg)
	if err != nil {
		return len(cfg.Rows)
	}
	return len(differing)
}

// CodeColumns returns the names of the category columns whose encoding in an imported model is
// ambiguous. In such a column, each category is a number, such as a store number. The model may
// expect either that number or the category's index in the schema, and the two differ.
func CodeColumns(s *schemas.Schema) (columns []string) {
	for _, in := range inputsOf(s, nil) {
		if in.Kind == schemas.Category && in.encodingMismatch() != "" {
			columns = append(columns, in.Name)
		}
	}
	return columns
}
