package modelfile

import (
	"context"
	"errors"
	"fmt"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/workflow/parity"
	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// Source holds the flags that describe the data for a model file: its schema, validation rows and
// format options. All flags are optional.
type Source struct {
	Serves bool // the model is to be served, so one that only guesses is refused

	Schema     string // schema file, for an imported model without an embedded schema
	Validation string // file of public validation rows
	ParityFlags
	rowsfile.Flags
	Encoders *encoderloader.Files // receives the model's encoders; must not be nil
}

// Load reads a model and its schema. If s.Validation is set, it also returns the validation rows,
// with their texts not yet encoded. Load rejects a model that does not reproduce the predictions
// given with --answers. It warns if the model is no better than guessing.
func (s Source) Load(
	ctx context.Context, t *cli.Terminal, path string,
) (m *model.Model, _ []schemas.Row, err error) {
	if s.Answers != "" && s.Validation == "" {
		return nil, nil, usererr.Usage("--answers needs --validation",
			"pass the rows that the predictions were made for with --validation FILE")
	}
	if s.Codes != nil && s.Schema == "" {
		return nil, nil, usererr.Usage("--codes needs --schema", "")
	}
	var rows table
	if s.Schema != "" {
		m, rows, err = s.loadWithSchemaFile(t, path)
	} else {
		m, rows, err = s.loadWithOwnSchema(t, path)
	}
	if err != nil {
		return nil, nil, err
	}
	return m, rows.rows, s.check(ctx, t, m, rows)
}

// LoadWithoutRows reads a model, which need not have a schema. No predictions can be compared, so
// unknown keys and an untested version need --as-is.
func (s Source) LoadWithoutRows(t *cli.Terminal, path string) (*model.Model, error) {
	var untested []string
	m, err := read(path, s.Encoders, collect(&untested, path))
	if err != nil {
		return nil, err
	}
	return m, s.checkUntested(t, untested)
}

// check verifies that an imported model predicts the same as the original model. It also checks
// that the model is better than guessing.
func (s Source) check(
	ctx context.Context, t *cli.Terminal, m *model.Model, rows table,
) (err error) {
	// Running a text encoder on all rows would be slow. A sample of this many rows is enough to
	// check that the model beats guessing.
	const encodedForChance = 200
	if vectors.NeedsEncoder(m.Schema) && s.Answers == "" {
		rows.rows = parity.Sample(rows.rows, encodedForChance)
	}
	if rows.rows, _, err = s.Encoders.Encoded(ctx, t, m.Schema, rows.rows); err != nil {
		return err
	}
	if err := s.checkParity(t, m, rows); err != nil {
		return err
	}
	return s.checkChance(t.Err, m, rows.rows)
}

// loadWithSchemaFile imports a model using the schema from --schema.
func (s Source) loadWithSchemaFile(t *cli.Terminal, path string) (*model.Model, table, error) {
	switch {
	case !IsImported(path) && cli.Exists(path):
		return nil, table{}, usererr.Usage("--schema applies only to imported models, such as "+
			".onnx files",
			"pass an .onnx file, or a file written by save_model in XGBoost (.json) or LightGBM")
	case s.Validation == "":
		return nil, table{}, usererr.Usage("--schema needs --validation",
			"specify a file of public rows; choir uses them to compute the model's statistics and to "+
				"evaluate its variants")
	}
	schema, err := rowsfile.ReadSchema(s.Schema)
	if err == nil {
		err = schemas.CheckBuiltinLabel(schema)
	}
	if err != nil {
		return nil, table{}, err
	}
	for c := range vectors.Columns(schema) {
		return nil, table{}, usererr.WithHint(
			fmt.Errorf("column %s uses an encoder, but imported models cannot read encoder vectors", c.Name),
			"use --teacher-outputs to distil your model's predictions into a model that uses the encoder")
	}
	rows, err := s.readValidation(t, schema)
	if err != nil {
		return nil, table{}, err
	}
	from := model.ONNXSource{Schema: schema, Rows: rows.rows, Positive: s.Positive, Codes: s.Codes}
	// The model may be imported several times below. Only the first import gets a Warn callback, so
	// that each finding is listed once.
	first := from
	first.Warn = collect(&rows.untested, path)
	var rounding string
	first.Rounded = func(cause string) { rounding = cause }
	m, found, err := readAndMatch(path, first)
	if err == nil {
		err = s.checkRounding(t.Err, path, rounding)
	}
	if err != nil {
		return nil, table{}, err
	}
	rows.mapping.Codes, rows.unmatched = s.Codes, found
	if s.Answers == "" {
		rows.mapping = probeInputs(path, from, m)
	} else if s.Codes == nil {
		m, rows.mapping.Codes = s.inferCodes(t, path, from, m, rows)
	}
	if !IsONNX(path) {
		err = s.checkClassOrder(schema.LabelColumn())
	}
	return m, rows, err
}

// loadWithOwnSchema reads a model file that has an embedded schema.
func (s Source) loadWithOwnSchema(t *cli.Terminal, path string) (*model.Model, table, error) {
	var untested []string
	m, err := read(path, s.Encoders, collect(&untested, path))
	if err == nil {
		err = s.Encoders.CheckComplete(m.Schema)
	}
	if err == nil && m.Schema == nil {
		err = fmt.Errorf("%s has no schema that describes the model's input columns", path)
	}
	switch {
	case err != nil && IsImported(path) && !errors.Is(err, os.ErrNotExist):
		return nil, table{}, usererr.WithHint(err,
			"to import a model from another program, add --schema FILE and --validation FILE")
	case err != nil || s.Validation == "":
		return m, table{untested: untested}, err
	}
	rows, err := s.readValidation(t, m.Schema)
	rows.untested = untested
	return m, rows, err
}
