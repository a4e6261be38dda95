package modelcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/workflow/modelcompress"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model/task"
)

// compressConfig loads the teacher (the model to compress) and the data files given by the flags.
// The teacher is either the model file at path or the recorded predictions in --teacher-outputs.
func (f *StudentFlags) compressConfig(
	ctx context.Context, t *cli.Terminal, source modelfile.Source, path string,
) (cfg modelcompress.Config, err error) {
	if f.TeacherOutputs != "" {
		cfg, err = f.readRecordedTeacher(ctx, t, source)
	} else {
		cfg, err = f.readModelTeacher(ctx, t, source, path)
	}
	if err != nil {
		return cfg, err
	}
	cfg.Student.Epochs, cfg.Student.Skip = f.StudentEpochs, f.Student == noStudent
	cfg.Student.Architecture, err = f.architecture()
	return cfg, err
}

func (f *StudentFlags) readModelTeacher(
	ctx context.Context, t *cli.Terminal, source modelfile.Source, path string,
) (cfg modelcompress.Config, err error) {
	cfg.Name = path
	cfg.Model, cfg.Validation, err = source.Load(ctx, t, path)
	if err == nil && cfg.Model.Problem().UsesLog() {
		err = usererr.WithHint(fmt.Errorf("%s is a basket or event recommender, which cannot be "+
			"compressed", path),
			"use the float32 model; a schema with fewer items gives a smaller one")
	}
	if err != nil || f.Public == "" {
		return cfg, err
	}
	if jobfile.SameFile(f.Public, source.Validation) {
		cfg.Student.FromValidation = true
		return cfg, nil
	}
	s := cfg.Model.Schema
	cfg.Public, err = source.Rows(t, f.Public, s, true)
	if isColumnMismatch(err) && vectors.NeedsEncoder(s) {
		cfg.Public, err = f.readPublicTexts(t, source, s, cfg.Validation, err)
	}
	return cfg, err
}

func isColumnMismatch(err error) bool {
	return errors.Is(err, validate.ErrMissingColumn) || errors.Is(err, validate.ErrUnknownColumn)
}

// readPublicTexts reads only the text columns of the --public file, and fills the other columns
// with values from the validation rows, taken in turn. The student thus sees typical values in
// those columns.
//
// This is the fallback for a file that lacks some of the schema's columns. `mismatch` is the error
// from the earlier attempt to read all columns.
func (f *StudentFlags) readPublicTexts(
	t *cli.Terminal, source modelfile.Source, s *schemas.Schema, validation []schemas.Row,
	mismatch error,
) ([]schemas.Row, error) {
	only := &schemas.Schema{Name: s.Name, Unit: s.Unit, Label: s.Label,
		Ignore: slices.Clone(s.Ignore)}
	var texts []string
	for _, c := range s.Columns {
		if c.Kind == schemas.Text {
			texts = append(texts, c.Name)
		} else if c.Name != s.Label {
			only.Ignore = append(only.Ignore, c.Name)
			continue
		} else if c.Since != "" { // the label is discarded, so accept any cell without the row's time
			c = schemas.Column{Name: c.Name, Kind: schemas.Boolean, Filled: true}
		}
		c.Inherit = false
		only.Columns = append(only.Columns, c)
	}
	names := strings.Join(texts, ", ")
	rows, err := source.Rows(t, f.Public, only, true)
	if isColumnMismatch(err) {
		return nil, usererr.WithHint(mismatch, "--public must have the same columns as --validation, "+
			"or be a CSV file of only the text columns, with this header: "+strings.Join(texts, ","))
	} else if err != nil {
		return nil, err
	}
	for i, read := range rows {
		rows[i] = slices.Clone(validation[i%len(validation)])
		rows[i][s.LabelPlace()] = math.NaN()
		for _, name := range texts {
			from, to := only.Place(name)
			at, _ := s.Place(name)
			copy(rows[i][at:], read[from:to])
		}
	}
	fmt.Fprintf(t.Err, "note: %s is missing some columns; distillation reads only %s from this "+
		"file, and takes the other inputs from the validation rows\n", filepath.Base(f.Public), names)
	return rows, nil
}

func (f *StudentFlags) readRecordedTeacher(
	ctx context.Context, t *cli.Terminal, source modelfile.Source,
) (cfg modelcompress.Config, err error) {
	if source.Given() {
		return cfg, usererr.Usage("--teacher-outputs replaces the model file, so flags that describe a "+
			"model file do not apply; omit those flags",
			"omit --answers and --codes")
	}
	path := cmp.Or(f.Public, source.Validation)
	if source.Schema == "" || path == "" {
		return cfg, usererr.Usage("--teacher-outputs needs --schema and --public",
			"pass the teacher's input rows with --public, and their schema with --schema")
	}
	s, files, err := modelfile.ResolveSchema(ctx, t, source.Schema)
	if err != nil {
		return cfg, err
	}
	*source.Encoders = files
	if _, err := task.Of(s); err != nil {
		return cfg, err
	}
	if cfg.Public, err = source.RowsInFileOrder(t, path, s); err != nil {
		return cfg, err
	}
	r := &modelcompress.Recorded{Schema: s, Scores: modelcompress.ScoreKind(f.TeacherGives)}
	cfg.Name, cfg.Recorded = f.TeacherOutputs, r
	if label := s.LabelColumn(); label.Kind == schemas.ID {
		r.Rankings, err = matrixfile.ReadItems(f.TeacherOutputs, label, len(cfg.Public))
	} else {
		r.Outputs, err = matrixfile.Read(f.TeacherOutputs)
	}
	if err == nil && source.Validation != "" && !jobfile.SameFile(path, source.Validation) {
		cfg.Validation, err = source.Rows(t, source.Validation, s, false)
	}
	return cfg, err
}
