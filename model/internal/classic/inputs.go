package classic

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"choir.example/model/internal/onnxfile"
)

// invalidNameChars is what skl2onnx replaces by an underscore in the name of an input.
var invalidNameChars = regexp.MustCompile(`[^\pL\pN_+]`)

// offsetsByName returns the first place of each column, also under the name that skl2onnx gives it
// if no other column has that.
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

// bind gives the graph's inputs their columns: by name if all have that of a column, else in order.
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
		return fmt.Errorf("the graph reads %d values, and the schema has %d beside the label; list the "+
			"model's columns in its order, and others under ignore", n, len(r.columns))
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

// MissingColumnsError returns the error for a model's inputs that are none of the columns.
func MissingColumnsError(inputs []string, columns []Column) error {
	inputs = inputs[:min(len(inputs), 20)]
	advice := "give it columns of these names"
	for _, c := range columns {
		dummy := func(name string) bool { return strings.HasPrefix(name, c.Name+"_") }
		if c.Categories != nil && slices.ContainsFunc(inputs, dummy) {
			advice = "they look like pandas' get_dummies of " + c.Name + ", which the file does not " +
				`hold. Train on astype("category") instead (XGBoost: enable_categorical=True; ` +
				"scikit-learn: a OneHotEncoder in the pipeline), or distil a student from the model's " +
				"answers with --teacher-outputs"
			break
		}
	}
	return fmt.Errorf("the schema lacks the model's inputs %.60q; %s", inputs, advice)
}

// width counts the values of all inputs.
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

// input returns the columns from at on, as an input reads them.
func (r *graphReader) input(in onnxfile.Value, at int, byName bool) (value, error) {
	v, end := value{rank: 2}, at+r.widthOf(in)
	if len(in.Shape) > 2 || end > len(r.columns) ||
		byName && r.columns[end-1].Name != r.columns[at].Name {
		return v, fmt.Errorf("its shape %v does not fit the schema's columns", in.Shape)
	}
	if len(in.Shape) == 1 {
		v.rank = 1
	}
	for ; at < end; at++ {
		if c := r.columns[at]; in.Type == onnxfile.String && c.Categories == nil {
			return v, fmt.Errorf("it holds strings; make column %s a category", c.Name)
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
