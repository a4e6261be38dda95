package modelfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/workflow/parity"
	"choir.example/model"
)

// warnOfScaling warns of a pipeline that scales numbers for trees. The converter rounds
// differently from scikit-learn. That shows only at a threshold, so a parity check can miss it.
func warnOfScaling(w io.Writer, path string, s *schemas.Schema) {
	if s.Inputs() != schemas.InputsRawNaN || !IsONNX(path) {
		return
	}
	file, _ := readAtMost(path, model.MaxONNX) // the import has read it
	before, _, _ := bytes.Cut(file, []byte("TreeEnsemble"))
	// A node's operator is its field 4, with a length.
	if !bytes.Contains(before, []byte("\x22\x06Scaler")) &&
		!bytes.Contains(before, []byte("\x22\x03Mul")) {
		return
	}
	var numbers []string
	for _, c := range s.Columns {
		if c.Kind == schemas.Numeric && c.Name != s.Label {
			numbers = append(numbers, c.Name)
		}
	}
	if numbers != nil {
		fmt.Fprintf(w, "warning: %s: a scaler before trees rounds otherwise in ONNX, so a value right "+
			"at a threshold may go the other way; trees need no scaler\n",
			parity.FormatColumns(numbers))
	}
}

// warnOfClassOrder warns if the schema may order the classes differently from a file of XGBoost or
// LightGBM, which does not name them. A parity check without class names cannot detect that.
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

// warnOfChance warns if a model does not clearly beat guessing on the rows.
func warnOfChance(w io.Writer, m *model.Model, rows []schemas.Row) error {
	c, err := parity.CheckChance(m, rows)
	if c == nil {
		return err
	}
	fmt.Fprintf(w, "warning: the model is no better than chance on %d validation rows: "+
		"%s is %s, and guessing gets %s\n", c.Rows, c.Metric, format.Metric(c.Value),
		format.Metric(c.Guessing))
	fmt.Fprintln(w, "hint: an imported model gets raw values, and pixels from 0 to 255; its file "+
		"must hold any normalisation. Check the order of columns, categories and classes")
	return nil
}

// warnOfClipping warns if a model predicts numbers outside the label's range.
func warnOfClipping(w io.Writer, label *schemas.Column, r parity.Result) {
	if r.Clipped == 0 {
		return
	}
	fmt.Fprintf(w, "warning: the model answers %d of %s outside the range of label %s, %g to %g, "+
		"and choir serves the nearest end\n", r.Clipped, format.Count(r.Rows, "validation row"),
		label.Name, label.Min, label.Max)
	fmt.Fprintln(w, "hint: to keep such answers, widen the label's min or max in the schema")
}
