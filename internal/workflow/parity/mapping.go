package parity

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// InputMapping says how an imported model gets the columns of a schema.
type InputMapping struct {
	Codes      []string // columns whose categories it gets as numbers, such as store 205
	ByIndex    []string // columns whose categories it gets as indices into the schema's list
	ByPosition bool     // it gets the columns in the schema's order, not by name
	Converted  bool     // a converter has written its file
	XGBoost    bool     // the file is XGBoost's own
}

// An Importer imports one model file again, with other settings.
type Importer func(model.ONNXSource) (*model.Model, error)

// ProbeInputs finds what a file of fileBytes, imported as m, takes by position and by index. It
// imports the file again with other names in the schema: if the model stays the same, the names did
// not matter. What is too costly to try, or cannot be tried, counts as taken by position.
func ProbeInputs(
	m *model.Model, from model.ONNXSource, fileBytes int64, reimport Importer,
) InputMapping {
	const maxBytes = 256 << 20 // bounds the file's size times the number of imports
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

// rotateNames returns the columns with each input named like the next, and codes to match.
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

// InferCodes finds the columns that the original was trained on as numbers, not as indices. It
// imports the model with each choice of them, and returns the one with the fewest mismatches. If no
// choice improves on cfg.Model, it returns that and no codes. It ignores errors, which Check
// reports.
func InferCodes(
	cfg Config, from model.ONNXSource, reimport Importer,
) (best *model.Model, codes []string) {
	const maxVaried = 4 // further columns are always tried as codes
	best, columns, sample := cfg.Model, CodeColumns(cfg.Model.Schema), cfg.sample()
	fewest := countMismatches(sample)
	// byIndex has a bit for each column that stays an index.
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

// countMismatches counts all rows if the model cannot be compared.
func countMismatches(cfg Config) int {
	_, differing, err := newComparison(cfg)
	if err != nil {
		return len(cfg.Rows)
	}
	return len(differing)
}

// CodeColumns names the columns whose categories are numbers other than their indices.
func CodeColumns(s *schemas.Schema) (columns []string) {
	for _, in := range inputsOf(s, nil) {
		if in.Kind == schemas.Category && in.encodingMismatch() != "" {
			columns = append(columns, in.Name)
		}
	}
	return columns
}
