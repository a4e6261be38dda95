package families

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/forest"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
)

// ForestKind is the layer kind of a tree ensemble that another program trained. It is the only
// layer of such a model.
const ForestKind = "forest"

var forestPart = capability.Part{Role: capability.Family, Key: "architecture", Name: "an imported forest",
	Offers: capability.Native, Inputs: schemas.InputsRawNaN,
	Instead: "train new trees with architecture: {name: trees}"}

// importedForest is the model family of imported tree ensembles. Training never changes these
// models.
type importedForest struct{ forest.Shape }

// ForestSpec returns the architecture of a forest, without a loss.
func ForestSpec(s forest.Shape) nn.Spec {
	return nn.Spec{Input: []int{s.Inputs}, Layers: []nn.LayerSpec{{Name: ForestKind, Kind: ForestKind,
		Units: s.Outputs, Trees: s.Trees, Rows: []int{s.Nodes, s.Leaves}, Dim: s.Width, Groups: s.Sums,
		Activation: s.Link}}}
}

// ForestShape is the inverse of ForestSpec.
func ForestShape(s nn.Spec) forest.Shape {
	l := s.Layers[0]
	return forest.Shape{Inputs: s.Input[0], Outputs: l.Units, Trees: l.Trees, Nodes: l.Rows[0],
		Leaves: l.Rows[1], Width: l.Dim, Sums: l.Groups, Link: l.Activation}
}

func compileForest(s nn.Spec) (*Compiled, error) {
	last := len(s.Layers) - 1
	if len(s.Input) != 1 || len(s.Layers[last].Rows) != 2 {
		return nil, s.LayerError(last, errors.New("a forest must be imported with choir model push and "+
			"must read tabular data; to train trees, use architecture: {name: trees}"))
	}
	if err := CheckSingleLayer(s); err != nil {
		return nil, s.LayerError(last, err)
	}
	shape := ForestShape(s)
	if err := shape.Check(); err != nil {
		return nil, s.LayerError(last, err)
	}
	c := &Compiled{Family: importedForest{shape}}
	c.AddLast(s, []int{shape.Outputs}, int64(shape.Trees*(1+shape.Width)), shape.Tensors()...)
	return c, nil
}

func (importedForest) Init(params []float32, _ uint64) { clear(params) }
func (importedForest) Tally(_, _ uint64) family.Tally  { return nil }

// Predictor returns a predictor for params. If checkParams would reject params, every prediction is
// NaN.
func (f importedForest) Predictor(params []float32) family.Predictor {
	p, err := forest.NewPredictor(f.View(params))
	if err != nil {
		return RemotePredictor(nil)
	}
	return p
}

func (f importedForest) checkParams(params []float32) error {
	if !flat.Finite(params) {
		return flat.ErrNaN
	}
	_, err := f.View(params).Depths()
	return err
}

func (importedForest) checkTables(s *schemas.Schema) error {
	if s.LabelColumn().Kind == schemas.ID {
		return fmt.Errorf("label %s is an id column, but a forest cannot recommend items; make the "+
			"label a category",
			s.Label)
	}
	return nil
}

func (f importedForest) onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value {
	var params []float32
	var names []string
	g.Layer = ForestKind
	for _, w := range weights {
		params, names = append(params, w.Floats...), append(names, g.AddWeight(w))
	}
	// cannot fail: the parameters were validated at the start of the export
	depths, _ := f.View(params).Depths()
	// If every tree is a single leaf, the depth is 0. Use 1 instead, so that the ONNX graph still
	// uses all of the forest's tensors.
	return f.ONNX(g, names, int(cmp.Or(slices.Max(depths), 1)), input.Name)
}
