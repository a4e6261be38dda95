package modelfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/cmd/choir/internal/workflow/parity"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// checkRounding refuses trees whose graph may take other branches than the original model, for the
// given cause. Matching predictions do not settle that, because the validation rows may lack the few
// values that lie on a threshold.
func (s Source) checkRounding(w io.Writer, path, cause string) error {
	const effect = "a value on a threshold may take another branch than in the original model"
	switch {
	case cause == "":
	case s.AsIs:
		fmt.Fprintf(w, "note: %s: %s: %s\n", path, effect, cause)
	default:
		return usererr.WithHint(fmt.Errorf("%s: %s: %s", path, effect, cause),
			"to accept the predictions that the file gives in onnxruntime, add --as-is")
	}
	return nil
}

// checkClassOrder refuses a schema that may list the classes in a different order than an XGBoost or
// LightGBM model does. These files store no class names, so only predictions that name their classes
// can check the order.
func (s Source) checkClassOrder(label *schemas.Column) error {
	const unnamed = "the model file has no class names, and "
	byNumber := func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }
	digits := strings.Trim(strings.Join(label.Categories, ""), "0123456789") == ""
	_, unknownWord := schemas.ParseBoolean(s.Positive)
	switch {
	case s.AsIs:
	case label.Kind == schemas.Boolean && s.Positive != "" && unknownWord != nil:
		return usererr.WithHint(fmt.Errorf(unnamed+"%.40q may be either of its classes", s.Positive),
			"if it is the second class (scikit-learn sorts them), add --as-is; otherwise declare label "+
				label.Name+" as a category")
	case digits && slices.IsSortedFunc(label.Categories, byNumber):
	case !slices.IsSorted(label.Categories) && !s.namesClasses(label.Categories):
		return usererr.WithHint(fmt.Errorf(unnamed+"the classes of label %s are not sorted in the "+
			"schema", label.Name), "list them as in the classes_ attribute of the model or its label "+
			"encoder; if they already are, add --as-is, or name them in the header of --answers")
	}
	return nil
}

// namesClasses reports whether --answers says which prediction belongs to which class.
func (s Source) namesClasses(classes []string) bool {
	if s.Answers == "" || s.referenceColumns() != nil {
		return len(s.referenceColumns()) > 1
	}
	m, err := matrixfile.Read(s.Answers)
	return err == nil && slices.Contains(m.Header, classes[len(classes)-1])
}

// checkChance reports a model that is not clearly better than a chance baseline on the rows. It
// refuses one that is to be served, unless --as-is is given.
func (s Source) checkChance(w io.Writer, m *model.Model, rows []schemas.Row) error {
	c, err := parity.CheckChance(m, rows)
	if c == nil {
		return err
	}
	finding := fmt.Sprintf("the model is no better than chance on %d validation rows: %s is %s, and "+
		"the baseline is %s", c.Rows, c.Metric, format.Metric(c.Value), format.Metric(c.Guessing))
	const hint = "an imported model receives unnormalised values (pixels range from 0 to 255), so the " +
		"model file must include any normalisation. Also check the order of columns, categories and classes"
	if s.Serves && !s.AsIs {
		return usererr.WithHint(errors.New(finding), hint+". If all are right, add --as-is")
	}
	fmt.Fprintf(w, "warning: %s\nhint: %s\n", finding, hint)
	return nil
}

// warnOfClipping warns if a model predicts numbers outside the label's range.
func warnOfClipping(w io.Writer, label *schemas.Column, r parity.Result) {
	if r.Clipped == 0 {
		return
	}
	fmt.Fprintf(w, "warning: the predictions for %d of %s are outside the range of label %s (%g to "+
		"%g); choir clips them to that range\n", r.Clipped, format.Count(r.Rows, "validation row"),
		label.Name, label.Min, label.Max)
	fmt.Fprintln(w, "hint: to avoid clipping, widen the label's min or max in the schema")
}
