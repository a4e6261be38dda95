package classic

import (
	"fmt"
	"slices"

	"choir.example/model/internal/onnxfile"
)

// bind gives the graph's inputs their columns: by name if all have that of a column, else in order.
func (r *reader) bind() error {
	first, inputs := map[string]int{}, r.graph.Inputs
	for at, c := range slices.Backward(r.columns) {
		first[c.Name] = at
	}
	known := func(in onnxfile.Value) bool { _, ok := first[in.Name]; return ok }
	stranger := slices.IndexFunc(inputs, func(in onnxfile.Value) bool { return !known(in) })
	if stranger >= 0 && len(inputs) > 1 && slices.ContainsFunc(inputs, known) {
		return fmt.Errorf("input %.80q is no column of the schema, and others are; give them all the "+
			"names of their columns", inputs[stranger].Name)
	}
	if n := r.width(); stranger >= 0 && n != int64(len(r.columns)) {
		return fmt.Errorf("the graph reads %d values, and the schema has %d beside the label; list the "+
			"model's columns in its order, and others under ignore", n, len(r.columns))
	}
	at := 0
	for _, in := range inputs {
		if stranger < 0 {
			at = first[in.Name]
		}
		v, err := r.input(in, at, stranger < 0)
		if err != nil {
			return fmt.Errorf("input %.80q: %w", in.Name, err)
		}
		r.values[in.Name], at = v, at+len(v.features)
	}
	return nil
}

// width counts the values of all inputs.
func (r *reader) width() (n int64) {
	for _, in := range r.graph.Inputs {
		n += int64(r.widthOf(in))
	}
	return n
}

func (r *reader) widthOf(in onnxfile.Value) int {
	switch {
	case len(in.Shape) > 1 && in.Shape[1] > 0:
		return in.Shape[1]
	case len(in.Shape) != 1 && len(r.graph.Inputs) == 1:
		return len(r.columns)
	}
	return 1
}

// input returns the columns from at on, as an input reads them.
func (r *reader) input(in onnxfile.Value, at int, byName bool) (value, error) {
	v, end := value{rank: 2}, at+r.widthOf(in)
	if len(in.Shape) > 2 || end > len(r.columns) || byName && r.columns[end-1].Name != in.Name {
		return v, fmt.Errorf("its shape %v does not fit the schema's columns", in.Shape)
	}
	if len(in.Shape) == 1 {
		v.rank = 1
	}
	for ; at < end; at++ {
		if c := r.columns[at]; in.Type == onnxfile.String && c.Categories == nil {
			return v, fmt.Errorf("it holds strings; make column %s a category", c.Name)
		}
		f := feature{at: at, text: in.Type == onnxfile.String}
		if !f.text {
			f.table, f.gap = r.columns[at].Numbers, missing
		}
		v.features = append(v.features, f)
	}
	if r.features += len(v.features); r.features > maxFeatures {
		return v, errTooWide
	}
	return v, nil
}
