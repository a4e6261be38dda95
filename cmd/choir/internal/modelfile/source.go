package modelfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/parity"
	"choir.example/model"
	"choir.example/model/data"
)

// IsONNX reports whether an argument names an ONNX file.
func IsONNX(name string) bool { return strings.EqualFold(filepath.Ext(name), ".onnx") }

// IsImported reports whether an argument names an ONNX file, or one of XGBoost or LightGBM.
func IsImported(name string) bool { return IsONNX(name) || boosterKind(name) != modelimport.Other }

func boosterKind(name string) modelimport.Kind {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() { // a look would use up a pipe
		return modelimport.Other
	}
	f, err := os.Open(name)
	if err != nil {
		return modelimport.Other
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, modelimport.HeadBytes)) // an error recurs later
	return modelimport.KindOf(head)
}

// Source holds the flags that say which rows a model file is for. Each may be empty.
type Source struct {
	Schema     string // file of the schema, for an ONNX file that does not hold one
	Validation string // file of public rows
	ParityFlags
	rowsfile.Flags
	Encoders *encoderloader.Files // gets those that the model needs; not nil
}

// Load reads a model that has a schema from an ONNX or a safetensors file, and the validation rows
// if there are any. It refuses a model that answers them otherwise than the original did, and warns
// of one that is no better than chance. The rows hold texts, not their vectors.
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
	if vectors.Needed(m.Schema) && s.Answers == "" {
		rows.rows = spread(rows.rows, min(len(rows.rows), encodedForChance))
	}
	if rows.rows, _, err = s.Encoders.Encoded(ctx, t, m.Schema, rows.rows); err != nil {
		return err
	}
	if err := s.compare(t, m, rows); err != nil {
		return err
	}
	return warnOfChance(t.Err, m, rows.rows)
}

// table has the rows of a file.
type table struct {
	rows  []schemas.Row
	lines []int // of each row
	// how an imported model reads them; with answers, only its codes
	mapping parity.InputMapping
	// the categories that only the model has, or only the schema
	unmatched []modelimport.UnmatchedCategories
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
	rows.mapping.Codes, rows.unmatched = s.Codes, found
	if err == nil && s.Answers != "" && s.Codes == nil {
		m, rows.mapping.Codes = s.withCodes(t, path, from, m, rows)
	}
	if err == nil && s.Answers == "" {
		rows.mapping = reading(path, from, m)
	}
	if err == nil {
		warnOfScaling(t.Err, path, m.Schema)
	}
	if err == nil && !IsONNX(path) {
		s.warnOfClassOrder(t.Err, schema.LabelColumn())
	}
	return m, rows, err
}

// warnOfClassOrder warns if the schema may have the classes in another order than a file of XGBoost or
// LightGBM, which does not name them. Answers without names have the same order, and cannot tell.
func (s Source) warnOfClassOrder(w io.Writer, label *schemas.Column) {
	const unnamed = "warning: the file does not name its classes, and scikit-learn sorts them; "
	byNumber := func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }
	digits := strings.Trim(strings.Join(label.Categories, ""), "0123456789") == ""
	switch {
	case label.Kind == schemas.Boolean && s.Positive != "" && s.Positive != "0" && s.Positive != "1":
		fmt.Fprintf(w, unnamed+"--positive names the first only with a word such as 0, no or false. If "+
			"%.40q is the other class, make label %s a category\n", s.Positive, label.Name)
	case digits && slices.IsSortedFunc(label.Categories, byNumber):
	case !slices.IsSorted(label.Categories):
		fmt.Fprintf(w, unnamed+"those of label %s are not sorted. List them in the order of the "+
			"model's classes_, or of its label encoder's\n", label.Name)
	}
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

// Rows reads a file of rows. If they may be unlabelled, a missing label is NaN.
func (s Source) Rows(
	t *cli.Terminal, path string, schema *schemas.Schema, unlabelled bool,
) ([]schemas.Row, error) {
	all, err := s.read(t, path, schema, unlabelled)
	return all.rows, err
}

func (s Source) read(
	t *cli.Terminal, path string, schema *schemas.Schema, unlabelled bool,
) (all table, _ error) {
	format, how, err := s.How("")
	if err != nil {
		return all, err
	}
	f, err := how.Open(path, schema)
	if err != nil {
		return all, usererr.FileError("data", err)
	}
	defer f.Close()
	how.Unlabelled = unlabelled
	skipped, err := format.Read(f, path, schema, how, func(line int, row schemas.Row) error {
		all.rows, all.lines = append(all.rows, row), append(all.lines, line)
		if n := len(all.rows); n&(n-1) == 0 { // at each doubling: rows take twice what features do
			return data.CheckMemory(schema, 2*n)
		}
		return nil
	})
	if hint := rowsfile.Hint(err); hint != "" {
		return all, usererr.WithHint(err, hint)
	}
	if err == nil && len(all.rows) == 0 {
		err = fmt.Errorf("%s has no rows", path)
	}
	rowsfile.PrintSkipped(t, skipped)
	return all, err
}

// warnTo returns a function that prints the warnings of a file's import.
func warnTo(warnings io.Writer, path string) func(string) {
	return func(warning string) {
		fmt.Fprintf(warnings, "warning: %s: %s; predictions may differ from the original's\n", path,
			warning)
	}
}

// readONNX imports a file. Its external data must lie in its folder.
func readONNX(path string, from model.ONNXSource) (*model.Model, error) {
	m, _, err := readAndMatch(path, from)
	return m, err
}

// readAndMatch is readONNX, and also returns the categories that have no partner.
func readAndMatch(
	path string, from model.ONNXSource,
) (*model.Model, []modelimport.UnmatchedCategories, error) {
	file, err := readAtMost(path, model.MaxONNX)
	if err != nil {
		return nil, nil, usererr.FileError("model", err)
	}
	root, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return nil, nil, err
	}
	defer root.Close()
	var found []modelimport.UnmatchedCategories
	from.Dir = root.FS()
	from.Unmatched = func(column string, onlyModel, onlySchema []string) {
		found = append(found, modelimport.UnmatchedCategories{Column: column, Model: onlyModel, Schema: onlySchema})
	}
	m, err := model.ImportONNX(file, from)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, found, nil
}

// readAtMost reads a file of up to limit bytes. It refuses a larger one without reading it.
func readAtMost(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > limit {
		return nil, fmt.Errorf("%s has more than %d MiB; distil a student from its answers with "+
			"--teacher-outputs", path, limit>>20)
	}
	return io.ReadAll(io.LimitReader(f, limit+1)) // a pipe has no size
}
