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

// importClassic converts a graph of trees or of a linear model.
func importClassic(g *onnxfile.Graph, in Input) (Result, error) {
	if len(in.Shape) != 1 {
		return Result{}, errors.New("trees and linear models read columns; take image out of the schema")
	}
	m, err := classic.Import(g, in.values(), in.Numbers)
	if err != nil && g.Producer == "OnnxMLTools" {
		err = fmt.Errorf("%w; XGBoost and LightGBM need no converter: give choir the file that their "+
			"save_model writes", err)
	}
	return Result{Spec: m.Spec, Params: m.Params, Classes: m.Classes, MissingInputs: m.MissingInputs,
		Unmatched: m.Unmatched}, err
}

// importAny is Import, but first takes any graph of scikit-learn for a classic one. An MLPRegressor
// has only the operators of networks, and may still read codes, or columns under skl2onnx's names.
func importAny(g *onnxfile.Graph, in Input) (Result, error) {
	if g.Producer == "skl2onnx" && !classic.Supports(g) {
		if r, err := importClassic(g, in); err == nil {
			return r, nil
		}
	}
	return Import(g, in)
}

// values returns a column for each value of a row.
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

// ReadBooster returns the graph of a file of XGBoost or LightGBM. The schema may be nil.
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

// boosterClasses names the two classes that a file of XGBoost or LightGBM leaves unnamed. They are
// sorted, so a word such as 0 or no is the first.
func boosterClasses(positive string) []string {
	yes, err := schemas.ParseBoolean(positive)
	if positive == "" || err != nil || yes {
		return nil
	}
	return []string{positive, ""}
}

// mapForest gives a forest other outputs in place of its n.
func (r Result) mapForest(n int, to []outputMapping) (Result, error) {
	if len(to) > forest.MaxSums {
		return r, fmt.Errorf("%d classes, and a forest tells at most %d apart; give the label fewer",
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
