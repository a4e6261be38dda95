package classic

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"choir.example/model/internal/onnxfile"
)

// invalidNameChars matches the characters that skl2onnx replaces with an underscore in input names.
var invalidNameChars = regexp.MustCompile(`[^\pL\pN_+]`)

// offsetsByName maps each column name to the column's first position in a row. It also includes the
// sanitised name that skl2onnx gives the column, if that name is unique.
func (r *graphReader) offsetsByName() map[string]int {
	first, converted := map[string]int{}, map[string][]int{}
	for at, c := range slices.Backward(r.columns) {
		first[c.Name] = at
	}
	for name, at := range first {
		name = invalidNameChars.ReplaceAllString(name, "_")
		if name != "" && name[0] >= '0' && name[0] <= '9' {
			name = "_" + name
		}
		converted[name] = append(converted[name], at)
	}
	for name, places := range converted {
		if len(places) == 1 {
			first[name] = places[0]
		}
	}
	return first
}

// bind assigns columns to the graph's inputs. It matches by name if every input is named after a
// column, and by position if none is.
func (r *graphReader) bind() error {
	first, inputs := r.offsetsByName(), r.graph.Inputs
	var strangers []string
	for _, in := range inputs {
		if _, known := first[in.Name]; !known {
			strangers = append(strangers, in.Name)
		}
	}
	named := strangers == nil
	if !named && len(strangers) < len(inputs) {
		return MissingColumnsError(strangers, r.columns)
	}
	if n := r.width(); !named && n != int64(len(r.columns)) {
		return fmt.Errorf("the graph expects %d input values, but the schema has %d besides the label; "+
			"list the model's columns in the order used in training, and all other columns under ignore",
			n, len(r.columns))
	}
	at := 0
	var problems []string
	for _, in := range inputs {
		if named {
			at = first[in.Name]
		}
		v, err := r.input(in, at, named)
		if err != nil {
			problems = append(problems, fmt.Sprintf("input %.80q: %v", in.Name, err))
		}
		if len(problems) == 20 || r.features > maxFeatures {
			break
		}
		r.values[in.Name], at = v, at+r.widthOf(in)
	}
	if problems != nil {
		return errors.New(strings.Join(problems, "; "))
	}
	return nil
}

// MissingColumnsError returns the error for model inputs that match none of the schema's columns.
func MissingColumnsError(inputs []string, columns []Column) error {
	inputs = inputs[:min(len(inputs), 20)]
	advice := "add columns with these names to the schema"
	for _, c := range columns {
		dummy := func(name string) bool { return strings.HasPrefix(name, c.Name+"_") }
		if c.Categories != nil && slices.ContainsFunc(inputs, dummy) {
			advice = "they look like the output of " +
				"pandas.get_dummies for " + c.Name + ", and the model file does not " +
				`include that step. Train on astype("category") instead (XGBoost: enable_categorical=True; ` +
				"scikit-learn: a OneHotEncoder in the pipeline), or distil a student from the model's " +
				"predictions with --teacher-outputs"
			break
		}
	}
	return fmt.Errorf("the schema has no columns for the model's inputs %.60q; %s", inputs, advice)
}

// width returns the total number of values in all graph inputs.
func (r *graphReader) width() (n int64) {
	for _, in := range r.graph.Inputs {
		n += int64(r.widthOf(in))
	}
	return n
}

func (r *graphReader) widthOf(in onnxfile.Value) int {
	switch {
	case len(in.Shape) > 1 && in.Shape[1] > 0:
		return in.Shape[1]
	case len(in.Shape) != 1 && len(r.graph.Inputs) == 1:
		return len(r.columns)
	}
	return 1
}

// input returns the value of a graph input. The input reads consecutive columns, starting at index
// `at`.
func (r *graphReader) input(in onnxfile.Value, at int, byName bool) (value, error) {
	v, end := value{rank: 2}, at+r.widthOf(in)
	if len(in.Shape) > 2 || end > len(r.columns) ||
		byName && r.columns[end-1].Name != r.columns[at].Name {
		return v, fmt.Errorf("shape %v does not match the schema's columns", in.Shape)
	}
	if len(in.Shape) == 1 {
		v.rank = 1
	}
	for ; at < end; at++ {
		if c := r.columns[at]; in.Type == onnxfile.String && c.Categories == nil {
			return v, fmt.Errorf("the input expects strings; declare column %s as a category in the schema",
				c.Name)
		}
		f := feature{column: at, text: in.Type == onnxfile.String}
		if !f.text {
			f.table, f.missingValue = r.columns[at].Numbers, missing
		}
		v.features = append(v.features, f)
	}
	if r.features += len(v.features); r.features > maxFeatures {
		return v, errTooWide
	}
	return v, nil
}
