package importer

import (
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/boosters"
	"choir.example/model/internal/classic"
	"choir.example/model/internal/families"
	"choir.example/model/internal/forest"
	"choir.example/model/internal/onnxfile"
)

// importClassic converts the graph of a tree ensemble or linear model, using package classic.
func importClassic(g *onnxfile.Graph, in Input) (Result, error) {
	if len(in.Shape) != 1 {
		return Result{}, errors.New("trees and linear models cannot read images; remove image from " +
			"the schema")
	}
	m, err := classic.Import(g, in.values(), in.Numbers)
	if err != nil && g.Producer == "OnnxMLTools" {
		err = fmt.Errorf("%w; XGBoost and LightGBM models do not need to be converted to ONNX: give "+
			"choir the file that save_model writes", err)
	}
	return Result{Spec: m.Spec, Params: m.Params, Classes: m.Classes, MissingInputs: m.MissingInputs,
		Unmatched: m.Unmatched, Rounding: m.Rounding, Assumption: m.Assumption}, err
}

// importAny is like Import, but if the graph was made by skl2onnx, it first tries the converter for
// classical models (package classic). This matters for scikit-learn's MLPRegressor. Its graph has
// only neural network operators, but it may have numeric categories or altered column names, which
// need that converter.
func importAny(g *onnxfile.Graph, in Input) (Result, error) {
	if g.Producer == "skl2onnx" && !classic.Supports(g) {
		if r, err := importClassic(g, in); err == nil {
			return r, nil
		}
	}
	return Import(g, in)
}

// values returns one classic.Column for each value in an input row.
func (in Input) values() []classic.Column {
	columns := make([]classic.Column, in.Shape[0])
	for _, c := range in.Columns {
		for i := range c.Width {
			columns[c.At+i] = classic.Column{Name: c.Name, Categories: c.Categories,
				Numbers: c.Numbers, Boolean: c.Boolean}
		}
	}
	return columns
}

// ReadBooster converts an XGBoost or LightGBM model file to an ONNX graph. The schema may be nil.
func ReadBooster(file []byte, s *schemas.Schema) (*onnxfile.Graph, error) {
	if s == nil {
		return boosters.Read(file, nil)
	}
	if err := s.Validate(); err != nil {
		return nil, err
	}
	view, err := treeInputSchema(s)
	if err != nil {
		return nil, err
	}
	return boosters.Read(file, InputOf(view).values())
}

// boosterClasses returns the order of the two classes of a binary XGBoost or LightGBM model, whose
// file stores no class names. Both libraries sort the classes by name. The positive class normally
// comes second, and boosterClasses then returns nil. If the positive class has a name such as "0"
// or "no", it comes first, and boosterClasses returns a list that starts with it.
func boosterClasses(positive string) []string {
	yes, err := schemas.ParseBoolean(positive)
	if positive == "" || err != nil || yes {
		return nil
	}
	return []string{positive, ""}
}

// mapForest replaces the n outputs of a forest with new outputs. Each element of `to` defines one
// new output as a linear function of the old outputs.
func (r Result) mapForest(n int, to []outputMapping) (Result, error) {
	if len(to) > forest.MaxSums {
		return r, fmt.Errorf("the label has %d classes, but a forest supports at most %d; reduce the "+
			"number of classes",
			len(to), forest.MaxSums)
	}
	weights, bias := make([]float32, n*len(to)), make([]float32, len(to))
	for i, o := range to {
		bias[i] = o.shift
		if o.plus >= 0 {
			weights[o.plus*len(to)+i] += o.scale
		}
		if o.minus >= 0 {
			weights[o.minus*len(to)+i] -= o.scale
		}
	}
	f := families.ForestShape(r.Spec).View(r.Params)
	f.AppendDense(weights, bias)
	r.Spec, r.Params = families.ForestSpec(f.Shape), f.Params()
	return r, nil
}
