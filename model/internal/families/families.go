// Package families has the model families: neural networks, boosted trees, imported forests,
// co-occurrence counts, and external models that another program trains. Package family says what a
// family does in a round. Here each one also describes its tensors, and may add int8 predictions
// and an ONNX graph.
//
// A new family is a file with a compile function, and a row in familyDefs.
package families

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/losses"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
)

// familyDef is a family before any architecture is compiled.
type familyDef struct {
	kind    string // of the last layer, by which architectures name the family
	fields  string // fields of that layer beside name, kind and from
	part    capability.Part
	compile func(s nn.Spec) (*Compiled, error)
}

// familyDefs lists the families. An architecture that has none of these kinds is a network.
var familyDefs = []familyDef{
	{CountsKind, "units dim recency", countsPart, compileCounts},
	{MixedKind, "units dim recency", mixedPart, compileCounts},
	{TreesKind, "units trees depth bins rate leaf_rows rows columns", treesPart, compileTrees},
	{ForestKind, "units trees rows dim groups activation", forestPart, compileForest},
	{ExternalKind, "units dim", externalPart, compileExternal},
}

// AddForTest adds a row to the table. Call it before any architecture is compiled. A test inside
// this package could do without it, but Go would then compile most of choir again for that test.
func AddForTest(kind string, part capability.Part, compile func(nn.Spec) (*Compiled, error)) {
	familyDefs = append(familyDefs, familyDef{kind: kind, part: part, compile: compile})
}

var networkDef = familyDef{part: networkPart, compile: compileNetwork}

// familyOf returns the family of an architecture, and the layer that names it; -1 for a network.
func familyOf(layers []nn.LayerSpec) (r familyDef, layer int) {
	for i, l := range layers {
		if k := slices.IndexFunc(familyDefs, func(r familyDef) bool { return r.kind == l.Kind }); k >= 0 {
			return familyDefs[k], i
		}
	}
	return networkDef, -1
}

// Part returns what the family of an architecture offers at most.
func Part(layers []nn.LayerSpec) capability.Part {
	r, layer := familyOf(layers)
	if layer >= 0 && layers[layer].Trees > 0 { // a round makes a tree
		r.part.UsualRounds = uint64(layers[layer].Trees)
	}
	return r.part
}

// Kinds returns the fields that each kind of layer takes beside name, kind and from.
func Kinds() map[string]string {
	kinds := nn.Kinds()
	for _, r := range familyDefs {
		kinds[r.kind] = r.fields
	}
	return kinds
}

// Compiled is an architecture of any family. It is immutable, and may be shared.
type Compiled struct {
	family.Family
	Output  []int       // shape of one example's outputs
	Tensors flat.Layout // of the parameters, in order
	Layers  []nn.LayerInfo
	// Trained is the part that learns by gradients, whose parameters come first. It may be this
	// architecture itself, or nil.
	Trained *Compiled
	Net     *nn.Network // the layers of Trained if choir runs them, or nil
	runBy   error       // says who runs the model, if choir does not

	// Compile sets the fields below.
	Spec nn.Spec
	Loss losses.Loss
	Size int
	Part capability.Part
}

// Compile checks an architecture and compiles it. Its errors wrap an nn.SpecError.
func Compile(s nn.Spec) (*Compiled, error) {
	if err := s.CheckOutline(); err != nil {
		return nil, err
	}
	kinds := Kinds()
	for i, l := range s.Layers {
		if _, ok := kinds[l.Kind]; !ok {
			return nil, s.LayerError(i, setting.Errorf("kind", " %w",
				&nearest.Unknown{Word: l.Kind, Known: slices.Sorted(maps.Keys(kinds))}))
		}
	}
	r, layer := familyOf(s.Layers)
	if layer >= 0 {
		err := s.CheckLayer(layer, r.fields)
		if err == nil && layer < len(s.Layers)-1 {
			err = fmt.Errorf("%s must be the last layer", r.kind)
		}
		if err != nil {
			return nil, s.LayerError(layer, err)
		}
	}
	return r.build(s)
}

func (r familyDef) build(s nn.Spec) (*Compiled, error) {
	c, err := r.compile(s)
	if err != nil {
		return nil, err
	}
	c.Spec, c.Size, c.Part = s, c.Tensors.Size(), r.part
	if c.Net != nil {
		c.Part = restrictByLayers(c.Part, c.Net)
	}
	c.Loss, err = s.NewLoss(c.Output)
	return c, err
}

// AddLast describes the layer that names the family, and puts its tensors behind the others.
func (c *Compiled) AddLast(s nn.Spec, output []int, flops int64, tensors ...flat.Tensor) {
	i := len(s.Layers) - 1
	name, before := s.LayerName(i), c.Tensors.Size()
	for _, t := range tensors {
		t.Name, t.Offset = name+"."+t.Name, c.Tensors.Size()
		c.Tensors = append(slices.Clip(c.Tensors), t)
	}
	from := s.Layers[i].From
	if from == nil {
		from = []string{"input"}
	}
	c.Output, c.Layers = output, append(slices.Clip(c.Layers), nn.LayerInfo{Name: name,
		Kind: s.Layers[i].Kind, From: from, Output: output, Parameters: c.Tensors.Size() - before,
		FLOPs: flops})
}

// CheckSingleLayer refuses layers before the one that names the family.
func CheckSingleLayer(s nn.Spec) error {
	if l := s.Layers[len(s.Layers)-1]; len(s.Layers) > 1 ||
		l.From != nil && !slices.Equal(l.From, []string{"input"}) {
		return fmt.Errorf("%s reads the input, and has no other layers", l.Kind)
	}
	return nil
}

// What a family may do beside family.Family.
type (
	// columnReader takes only some kinds of columns.
	columnReader interface {
		checkTables(s *schemas.Schema) error
	}
	// paramChecker has parameters that are indices, so that not all finite values are valid.
	paramChecker interface {
		checkParams(params []float32) error
	}
	// int8Capable predicts with int8 weights. A family that offers capability.Compression must.
	int8Capable interface {
		int8Predictor(tensors []flat.Int8Tensor) family.Predictor
	}
	// onnxExporter adds itself to an ONNX graph, with all its tensors in order.
	onnxExporter interface {
		onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value
	}
)

// CheckTables returns an error if the model has no place for an id that the schema allows.
func (c *Compiled) CheckTables(s *schemas.Schema) error {
	if c.Spec.Repeats() && s.LabelColumn().Kind != schemas.ID {
		return fmt.Errorf("the last layer has repeats, and label %s is no id", s.Label)
	}
	if s.Inputs() == textvalue.Inputs && !c.Part.Has(capability.Trainer) {
		return fmt.Errorf("only a trainer reads the inputs %s; leave inputs out", s.Inputs())
	}
	if f, ok := c.Family.(columnReader); ok {
		return f.checkTables(s)
	}
	return nil
}

// CheckParams returns an error if Size finite parameters are no model of the family.
func (c *Compiled) CheckParams(params []float32) error {
	if f, ok := c.Family.(paramChecker); ok {
		return f.checkParams(params)
	}
	return nil
}

// Quantise rounds the finite weights to int8.
func (c *Compiled) Quantise(params []float32) ([]flat.Int8Tensor, error) {
	if _, ok := c.Family.(int8Capable); !ok {
		return nil, c.unsupported("has no int8 form")
	}
	return c.Tensors.Quantise(params)
}

// Int8Predictor returns a predictor for what Quantise returned.
func (c *Compiled) Int8Predictor(tensors []flat.Int8Tensor) family.Predictor {
	if f, ok := c.Family.(int8Capable); ok {
		return f.int8Predictor(tensors)
	}
	return c.Predictor(dequantised(c.Tensors, tensors))
}

// dequantised returns parameters that have the values of the layout's tensors.
func dequantised(l flat.Layout, tensors []flat.Int8Tensor) (params []float32) {
	for i, t := range l {
		t.Offset, params = len(params), append(params, make([]float32, t.Len())...)
		flat.Dequantise(tensors[i], t, params)
	}
	return params
}

// Export prepares an ONNX file of the quantised tensors if there are any, or else of params.
func (c *Compiled) Export(params []float32, tensors []flat.Int8Tensor) (e onnx.Export, err error) {
	f, ok := c.Family.(onnxExporter)
	switch {
	case !ok:
		return e, c.unsupported("has no ONNX form")
	case tensors != nil:
		err = c.Tensors.CheckInt8(tensors)
	case len(params) != c.Size:
		err = fmt.Errorf("%d parameters, want %d", len(params), c.Size)
	default:
		err = c.CheckParams(params)
	}
	_, numbers := f.(importedForest)
	return onnx.Export{Input: c.Spec.Input, Loss: c.Spec.Loss, Quantised: tensors != nil,
		IDs: c.Net == nil && !numbers || c.Net != nil && c.Net.ReadsIDs(),
		Layers: func(g *onnx.Graph, input onnx.Value) onnx.Value {
			return f.onnx(g, onnx.Weights(c.Tensors, params, tensors), input)
		}}, err
}

// unsupported returns the error for something that the family cannot do.
func (c *Compiled) unsupported(what string) error {
	return cmp.Or(c.runBy, fmt.Errorf("%s %s", c.Part.Name, what))
}

// PredictorBytes estimates what a predictor copies of the parameters, and the buffers of each
// prediction that runs.
func (c *Compiled) PredictorBytes(int8 bool) (copies, workspace int64) {
	rest := int64(c.Size)
	if c.Net != nil {
		rest -= int64(c.Net.Size())
		copies, workspace = c.Net.PredictorBytes(int8), c.Net.WorkspaceBytes()
	}
	if _, forest := c.Family.(importedForest); forest || int8 {
		copies += 4 * rest
	}
	return copies, workspace
}
