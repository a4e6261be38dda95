package modelfile

import (
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/matrixfile"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/parity"
	"choir.example/model"
)

// ParityFlags say how an imported model answered at home, and what it read.
type ParityFlags struct {
	Answers string   `help:"What the original model answered to the validation rows: a CSV or .npy file, or a column of theirs; for classes, columns with commas between them; for a recommender, its best items and their scores. Other answers are refused." placeholder:"FILE|COLUMN"`
	Codes   []string `help:"Categories that the model knows by their numbers, such as store 205, and not by their places in the schema. Default: as --answers show, else none." placeholder:"COLUMN"`
}

// Given reports whether any of the flags is.
func (f ParityFlags) Given() bool { return f.Answers != "" || f.Codes != nil }

// comparedFLOPs bounds the work of the comparison. Only large networks of images reach it.
const comparedFLOPs = 10 * chanceFLOPs

// compare holds a model to the original's answers. Without them it says what may be misread.
func (s Source) compare(t *cli.Terminal, m *model.Model, rows table) error {
	if s.Answers == "" && s.Schema == "" {
		return nil // the file is choir's own
	}
	m, err := m.Native()
	if err != nil {
		return err
	}
	for _, u := range rows.unmatched {
		if s.Answers == "" || u.Model != nil { // answers prove nothing of a category that no row has
			fmt.Fprintf(t.Err, "warning: column %s: %v\n", u.Column, u)
		}
	}
	sample := spread(rows.rows, compared(m, len(rows.rows)))
	clipped := parity.Clipped(m, sample)
	if s.Answers == "" {
		if clipped > 0 {
			fmt.Fprintln(t.Err, parity.ClippedWarning(m.Schema.LabelColumn(), clipped, len(sample)))
		}
		fmt.Fprintln(t.Err, "note: nothing was compared with the original model; give its answers to "+
			"the validation rows with --answers")
		for _, doubt := range parity.Doubts(m, rows.rows, rows.mapping) {
			fmt.Fprintln(t.Err, "warning:", doubt)
		}
		if doubt := parity.OutputDoubt(m, rows.rows); doubt != "" {
			fmt.Fprintln(t.Err, "warning:", doubt)
		}
		return nil
	}
	compare := s.compareAnswers
	if m.Schema.LabelColumn().Kind == schemas.ID {
		compare = s.compareItems
	}
	n, err := compare(m, rows)
	if err == nil && clipped > 0 {
		fmt.Fprintf(t.Err, "the model answers as the original did on only %d of %s\n", n-clipped,
			format.Count(n, "validation row"))
		fmt.Fprintln(t.Err, parity.ClippedWarning(m.Schema.LabelColumn(), clipped, n))
	} else if err == nil {
		fmt.Fprintf(t.Err, "the model answers as the original did, on %s\n",
			format.Count(n, "validation row"))
	}
	return err
}

// compareAnswers compares classes or numbers, and returns on how many rows.
func (s Source) compareAnswers(m *model.Model, rows table) (int, error) {
	answered, err := s.answered(m, rows)
	if err != nil {
		return 0, err
	}
	return len(answered.Rows), parity.Compare(m, answered)
}

// compared returns how many of so many rows are compared.
func compared(m *model.Model, rows int) int {
	return int(min(float64(rows), max(20, comparedFLOPs/float64(m.Network.FLOPs()+1))))
}

// answered returns the rows to compare on, with the original's answers.
func (s Source) answered(m *model.Model, rows table) (parity.Answered, error) {
	answers, err := s.referencePredictions(m.Schema, rows)
	n := compared(m, len(answers))
	return parity.Answered{File: s.Validation, Codes: rows.mapping.Codes, Unmatched: rows.unmatched,
		Rows: spread(rows.rows, n), Lines: spread(rows.lines, n), Answers: spread(answers, n)}, err
}

// withCodes returns the model with that reading of its codes which gives the original's answers,
// and the columns that it reads so. If none does, it returns the closest, whose comparison then
// names the error that remains.
func (s Source) withCodes(
	t *cli.Terminal, path string, from model.ONNXSource, m *model.Model, rows table,
) (_ *model.Model, codes []string) {
	const mostMixed = 4 // further columns are always tried as codes
	columns := parity.Codes(m.Schema)
	if len(columns) == 0 || m.Schema.LabelColumn().Kind == schemas.ID {
		return m, nil
	}
	answered, err := s.answered(m, rows)
	if err != nil {
		return m, nil
	}
	fewest := parity.Differing(m, answered)
	for places := range 1<<min(len(columns), mostMixed) - 1 { // a bit for each that is read as before
		if fewest == 0 {
			break
		}
		from.Codes = nil
		for i, name := range columns {
			if places>>i&1 == 0 {
				from.Codes = append(from.Codes, name)
			}
		}
		other, err := readONNX(path, from)
		if err != nil {
			break
		}
		if n := parity.Differing(other, answered); n < fewest {
			m, codes, fewest = other, from.Codes, n
		}
	}
	if codes != nil {
		fmt.Fprintf(t.Err, "note: the answers show that the model knows %s by the numbers, as with "+
			"--codes\n", strings.Join(codes, " and "))
	}
	return m, codes
}

// referenceColumns returns the columns that --answers names; none if it names a file.
func (s Source) referenceColumns() []string {
	extension := strings.ToLower(filepath.Ext(s.Answers))
	if s.Answers == "" || cli.Exists(s.Answers) || extension == ".csv" || extension == ".npy" {
		return nil
	}
	return strings.Split(s.Answers, ",")
}

// readValidation reads the validation rows, without any columns of answers.
func (s Source) readValidation(t *cli.Terminal, schema *schemas.Schema) (table, error) {
	without := *schema
	for _, name := range s.referenceColumns() {
		if slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool { return c.Name == name }) {
			return table{}, usererr.Usage("--answers names column "+name+", which the schema has",
				"if it has the original's answers, take it out of the schema")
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

// referencePredictions returns the original's answers for each row, with classes in the schema's order.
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
		return nil, usererr.WithHint(fmt.Errorf("%s has %s, but %s were read from %s", s.Answers,
			format.Count(len(m.Rows), "answer"), format.Count(len(rows.rows), "row"), s.Validation),
			"write one line for each row, in the same order; if rows are left out, put the answers "+
				"into a column, and name that")
	}
	if len(classes) > 1 {
		err = m.ReorderColumns(classes)
	}
	return m.Rows, err
}

// referenceFromColumns reads the validation file again, for its columns of answers.
func (s Source) referenceFromColumns(schema *schemas.Schema, rows table) ([][]float32, error) {
	only := &schemas.Schema{Name: schema.Name, Unit: schema.Unit, Label: schema.Label, Grow: true}
	for _, name := range s.referenceColumns() {
		only.Columns = append(only.Columns, schemas.Column{Name: name, Kind: schemas.Numeric,
			Min: -maxReference, Max: maxReference, Required: true})
	}
	only.Columns = append(only.Columns, *schema.LabelColumn())
	s.AsIs = true // the first reading has judged the file
	read, err := s.read(&cli.Terminal{Err: io.Discard}, s.Validation, only, true)
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("--answers: %v", err),
			"name a file of answers, or a column that has a number in each row")
	}
	byLine := map[int][]float32{}
	for i, row := range read.rows {
		for _, x := range row[:len(only.Columns)-1] {
			byLine[read.lines[i]] = append(byLine[read.lines[i]], float32(x))
		}
	}
	var answers [][]float32
	for _, line := range rows.lines {
		if len(byLine[line]) != len(only.Columns)-1 {
			return nil, fmt.Errorf("%s:%d has no answer in %s", s.Validation, line, s.Answers)
		}
		answers = append(answers, byLine[line])
	}
	return answers, nil
}

// maxReference bounds the numbers in a column of answers.
const maxReference = math.MaxInt64
