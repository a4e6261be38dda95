package modelfile

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/cmd/choir/internal/workflow/parity"
	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// ParityFlags are the flags for the parity check, which verifies that an imported model predicts
// the same as the original. They supply the original model's predictions and describe how that
// model encodes categories.
type ParityFlags struct {
	Answers string   `help:"The original model's predictions for the validation rows, as a CSV or .npy file or as a column of the validation file. For class probabilities, separate the columns with commas. For a recommender, give the top items and their scores. The model is rejected if choir's predictions differ." placeholder:"FILE|COLUMN" group:"Imported models:"`
	Codes   []string `help:"Category columns whose values the model reads as numbers: store 205 is passed as 205, not as its position in the schema's list of categories. Default: inferred from --answers, otherwise none." placeholder:"COLUMN" group:"Imported models:"`
}

// Given reports whether any of the flags is set.
func (f ParityFlags) Given() bool { return f.Answers != "" || f.Codes != nil }

// checkParity compares an imported model's predictions with the original model's predictions, which
// --answers supplies, and prints the result. Without that flag, it refuses a model whose
// import rests on assumptions, unless --as-is confirms them.
func (s Source) checkParity(t *cli.Terminal, m *model.Model, rows table) error {
	if s.Answers == "" && s.Schema == "" {
		return s.checkUntested(t, rows.untested) // there is nothing to compare
	}
	cfg, err := s.parityConfig(m, rows)
	if err != nil {
		return err
	}
	r, err := parity.Check(cfg)
	if err != nil {
		return err
	}
	label, checked := m.Schema.LabelColumn(), format.Count(r.Rows, "validation row")
	assumptions := append(s.unmatchedCategories(rows), r.Assumptions...)
	if s.Answers == "" {
		assumptions = append(assumptions, rows.untested...)
	}
	if s.AsIs || s.Answers != "" {
		noteUntested(t, rows.untested)
	}
	switch {
	case r.Mismatches > 0:
		return usererr.WithHint(fmt.Errorf(
			"%s: the predictions differ from the original model's on %d of %s: %s", s.Validation,
			r.Mismatches, format.Count(r.Rows, "row"), strings.Join(r.Examples, "; ")), r.Hint)
	case len(assumptions) > 0 && !s.AsIs:
		hint := "correct the schema, or add --as-is if it is right"
		if s.Answers == "" {
			hint = "check the import with the original's predictions in --answers; or " + hint
		}
		return usererr.WithHint(assumptionsError(assumptions), hint)
	case s.Answers == "":
		warnOfClipping(t.Err, label, r)
		fmt.Fprintln(t.Err, "note: the predictions were not compared with the original model's; pass "+
			"its predictions for the validation rows with --answers")
		if r.Order != nil {
			fmt.Fprintf(t.Err, "note: the model file has no column names, so it gets %s in this order\n",
				parity.FormatColumns(r.Order))
		}
	case r.Clipped > 0:
		fmt.Fprintf(t.Err, "the predictions match the original model's on only %d of %s\n",
			r.Rows-r.Clipped, checked)
		warnOfClipping(t.Err, label, r)
	default:
		fmt.Fprintf(t.Err, "the predictions match the original model's on %s\n", checked)
	}
	return nil
}

func assumptionsError(assumptions []string) error {
	return errors.New("the predictions may differ from the original model's: " +
		strings.Join(assumptions, ". Also, "))
}

// checkUntested refuses a model file with unknown keys or an untested version, unless --as-is is
// set. It is for imports without --schema and --answers.
func (s Source) checkUntested(t *cli.Terminal, untested []string) error {
	if untested != nil && !s.AsIs {
		return usererr.WithHint(assumptionsError(untested), "check the import with the original's "+
			"predictions in --answers and their rows in --validation, or add --as-is")
	}
	noteUntested(t, untested)
	return nil
}

func noteUntested(t *cli.Terminal, untested []string) {
	for _, finding := range untested {
		fmt.Fprintf(t.Err, "note: %s\n", finding)
	}
}

// unmatchedCategories describes the differences between the model's categories and the schema's.
// Matching predictions settle them, except for a category that may have been renamed and that no
// validation row needs to have.
func (s Source) unmatchedCategories(rows table) (all []string) {
	for _, u := range rows.unmatched {
		if s.Answers == "" || u.Model != nil && u.Schema != nil {
			all = append(all, fmt.Sprintf("column %s: %v", u.Column, u))
		}
	}
	return all
}

// parityConfig returns the configuration of the parity check, including the predictions from
// --answers if that flag is set.
func (s Source) parityConfig(m *model.Model, rows table) (cfg parity.Config, err error) {
	cfg = parity.Config{Model: m, Rows: rows.rows, Lines: rows.lines, Mapping: rows.mapping,
		Unmatched: rows.unmatched}
	switch label := m.Schema.LabelColumn(); {
	case s.Answers == "":
	case label.Kind != schemas.ID:
		cfg.Predictions, err = s.referencePredictions(m.Schema, rows)
	case s.referenceColumns() != nil:
		err = usererr.Usage(fmt.Sprintf("--answers: there is no file %s; for a recommender, --answers "+
			"must name a file, not columns",
			s.Answers), "write each row's top items and scores to a file")
	default:
		cfg.Rankings, err = matrixfile.ReadItems(s.Answers, label, len(rows.rows))
	}
	return cfg, err
}

// inferCodes finds the category columns whose values the model reads as numbers, such as a store
// number. (Normally, a model reads a category's position in a list.) It picks the set of columns
// that best reproduces the original model's predictions from --answers. It returns the model,
// imported again with that choice, and the chosen columns.
func (s Source) inferCodes(
	t *cli.Terminal, path string, from model.ONNXSource, m *model.Model, rows table,
) (_ *model.Model, codes []string) {
	if parity.CodeColumns(m.Schema) == nil || m.Schema.LabelColumn().Kind == schemas.ID {
		return m, nil
	}
	cfg, err := s.parityConfig(m, rows)
	if err != nil {
		// Ignore the error. checkParity later makes the same call and reports the error.
		return m, nil
	}
	m, codes = parity.InferCodes(cfg, from, importer(path))
	if codes != nil {
		fmt.Fprintf(t.Err, "note: judging by the predictions in --answers, the model reads the "+
			"categories of %s as numeric values; importing as if --codes were set\n",
			strings.Join(codes, " and "))
	}
	return m, codes
}

// probeInputs determines how the schema's columns map to the inputs of the original model. `path`
// is the original model's file, and m is the result of importing that file.
func probeInputs(path string, from model.ONNXSource, m *model.Model) parity.InputMapping {
	var size int64
	if info, err := os.Stat(path); err == nil {
		size = info.Size()
	}
	mapping := parity.ProbeInputs(m, from, size, importer(path))
	mapping.Converted, mapping.XGBoost = IsONNX(path), boosterKind(path) == modelimport.XGBoost
	return mapping
}

func importer(path string) parity.Importer {
	return func(from model.ONNXSource) (*model.Model, error) { return readONNX(path, from) }
}

// referenceColumns returns the columns of the validation file that hold the original model's
// predictions, as listed in --answers. It returns nil if that flag is empty or names a file.
func (s Source) referenceColumns() []string {
	extension := strings.ToLower(filepath.Ext(s.Answers))
	if s.Answers == "" || cli.Exists(s.Answers) || extension == ".csv" || extension == ".npy" {
		return nil
	}
	return strings.Split(s.Answers, ",")
}

// readValidation reads the validation rows. It omits any columns that hold the original model's
// predictions (see --answers).
func (s Source) readValidation(t *cli.Terminal, schema *schemas.Schema) (table, error) {
	without := *schema
	for _, name := range s.referenceColumns() {
		if slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return c.Name == name }) {
			return table{}, usererr.Usage("--answers names column "+name+", which is also in the schema",
				"if the column holds the original model's predictions, remove it from the schema")
		}
		if !slices.Contains(without.Ignore, name) {
			without.Ignore = append(slices.Clip(without.Ignore), name)
		}
	}
	rows, err := s.read(t, s.Validation, &without, false)
	if err != nil || s.Answers == "" {
		return rows, err
	}
	return rows.inFileOrder(s.Validation, schema)
}

// referencePredictions returns the original model's predictions for each row, with classes in the
// schema's order.
func (s Source) referencePredictions(schema *schemas.Schema, rows table) ([][]float32, error) {
	if s.referenceColumns() != nil {
		return s.referenceFromColumns(schema, rows)
	}
	m, err := matrixfile.Read(s.Answers)
	if err != nil {
		return nil, err
	}
	classes := schema.LabelColumn().Categories
	if schema.LabelColumn().Kind == schemas.Boolean {
		classes = []string{"false", "true"}
	}
	if len(m.Rows) == len(rows.rows)+1 {
		m.TakeHeader(classes)
	}
	if len(m.Rows) != len(rows.rows) {
		return nil, usererr.WithHint(fmt.Errorf("%s has %s, but %s were read from %s; expected one "+
			"prediction per row", s.Answers,
			format.Count(len(m.Rows), "prediction"), format.Count(len(rows.rows), "row"), s.Validation),
			"write one line per validation row, in the same order. If choir skips some rows, add the "+
				"predictions as a column of the validation file instead, and pass that column to --answers")
	}
	if len(classes) > 1 {
		err = m.ReorderColumns(classes)
	}
	return m.Rows, err
}

// referenceFromColumns reads the original model's predictions from the validation file. The
// --answers flag names the columns that hold them. This reads the file a second time.
func (s Source) referenceFromColumns(schema *schemas.Schema, rows table) ([][]float32, error) {
	only := &schemas.Schema{Name: schema.Name, Unit: schema.Unit, Label: schema.Label, Grow: true}
	for _, name := range s.referenceColumns() {
		only.Columns = append(only.Columns, schemas.Column{Name: name, Kind: schemas.Numeric,
			Min: -maxReference, Max: maxReference, Required: true})
	}
	n, label := len(only.Columns), schema.LabelColumn()
	for _, c := range schema.Columns {
		if c.Name == label.Name || schemas.Needs(label, &c) {
			c.Inherit, c.Required = c.Inherit && label.Inherit, false
			only.Columns = append(only.Columns, c)
		}
	}
	// Skip data validation, because the file was already validated when its rows were first read.
	s.AsIs = true
	read, err := s.read(&cli.Terminal{Err: io.Discard}, s.Validation, only, true)
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("--answers: %v", err),
			"specify a file of predictions, or a column that has a number in every row")
	}
	byLine := map[int][]float32{}
	for i, row := range read.rows {
		for _, x := range row[:n] {
			byLine[read.lines[i]] = append(byLine[read.lines[i]], float32(x))
		}
	}
	var predictions [][]float32
	for _, line := range rows.lines {
		if len(byLine[line]) != n {
			return nil, fmt.Errorf("%s:%d has no prediction in %s", s.Validation, line, s.Answers)
		}
		predictions = append(predictions, byLine[line])
	}
	return predictions, nil
}

// maxReference is the largest absolute value that is accepted in a column of the original model's
// predictions.
const maxReference = math.MaxInt64
