package modelfile

import (
	"context"
	"errors"
	"fmt"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/parity"
	"choir.example/model"
)

// Source holds the flags that say which rows a model file is for. Each may be empty.
type Source struct {
	Schema     string // file of the schema, for an ONNX file that does not hold one
	Validation string // file of public rows
	ParityFlags
	rowsfile.Flags
	Encoders *encoderloader.Files // gets those that the model needs; not nil
}

// Load reads a model that has a schema from an ONNX or a safetensors file, and the validation rows
// if there are any. It refuses a model whose predictions differ from the original's, and
// warns of one that is no better than chance. The rows hold texts, not their vectors.
func (s Source) Load(
	ctx context.Context, t *cli.Terminal, path string,
) (m *model.Model, _ []schemas.Row, err error) {
	if s.Answers != "" && s.Validation == "" {
		return nil, nil, usererr.Usage("--answers needs --validation", "name the rows that were answered")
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

// check compares a model with its original, and with chance.
func (s Source) check(
	ctx context.Context, t *cli.Terminal, m *model.Model, rows table,
) (err error) {
	const encodedForChance = 200 // rows; an encoder is slow
	if vectors.NeedsEncoder(m.Schema) && s.Answers == "" {
		rows.rows = parity.Sample(rows.rows, encodedForChance)
	}
	if rows.rows, _, err = s.Encoders.Encoded(ctx, t, m.Schema, rows.rows); err != nil {
		return err
	}
	if err := s.checkParity(t, m, rows); err != nil {
		return err
	}
	return warnOfChance(t.Err, m, rows.rows)
}

// loadWithSchemaFile reads a graph for the schema that the flags name.
func (s Source) loadWithSchemaFile(t *cli.Terminal, path string) (*model.Model, table, error) {
	switch {
	case !IsImported(path) && cli.Exists(path):
		return nil, table{}, usererr.Usage("--schema is for a file whose name ends in .onnx",
			"or give what save_model of XGBoost (.json) or LightGBM has written")
	case s.Validation == "":
		return nil, table{}, usererr.Usage("--schema needs --validation",
			"name a file of public rows; they give the model's statistics, and measure its variants")
	}
	schema, err := rowsfile.ReadSchema(s.Schema)
	if err != nil {
		return nil, table{}, err
	}
	for c := range vectors.Columns(schema) {
		return nil, table{}, usererr.WithHint(
			fmt.Errorf("column %s names an encoder, whose vectors no imported model reads", c.Name),
			"teach a model on that encoder the answers of yours, with --teacher-outputs")
	}
	rows, err := s.readValidation(t, schema)
	if err != nil {
		return nil, table{}, err
	}
	from := model.ONNXSource{Schema: schema, Rows: rows.rows, Positive: s.Positive, Codes: s.Codes}
	first := from // later imports of the file do not repeat its warnings
	first.Warn = warnTo(t.Err, path)
	m, found, err := readAndMatch(path, first)
	if err != nil {
		return nil, table{}, err
	}
	rows.mapping.Codes, rows.unmatched = s.Codes, found
	if s.Answers == "" {
		rows.mapping = probeInputs(path, from, m)
	} else if s.Codes == nil {
		m, rows.mapping.Codes = s.inferCodes(t, path, from, m, rows)
	}
	warnOfScaling(t.Err, path, m.Schema)
	if !IsONNX(path) {
		s.warnOfClassOrder(t.Err, schema.LabelColumn())
	}
	return m, rows, nil
}

// loadWithOwnSchema reads a file that holds its own schema.
func (s Source) loadWithOwnSchema(t *cli.Terminal, path string) (*model.Model, table, error) {
	m, err := ReadWith(path, s.Encoders, t.Err)
	if err == nil {
		err = s.Encoders.CheckComplete(m.Schema)
	}
	if err == nil && m.Schema == nil {
		err = fmt.Errorf("%s does not say which columns the model reads", path)
	}
	switch {
	case err != nil && IsImported(path) && !errors.Is(err, os.ErrNotExist):
		return nil, table{}, usererr.WithHint(err,
			"a graph of another program needs --schema FILE and --validation FILE")
	case err != nil || s.Validation == "":
		return m, table{}, err
	}
	rows, err := s.readValidation(t, m.Schema)
	return m, rows, err
}
