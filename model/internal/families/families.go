// Package families implements the model families: neural networks, boosted trees, imported forests,
// co-occurrence counts, and external models that another program trains. [Compile] turns an
// architecture into a [Compiled] model of the matching family, and is called by package model.
//
// Each family implements the family.Family interface, which covers its work in a round. It also
// describes its tensors, and may support int8 prediction and ONNX export.
//
// To add a family, write a file with a compile function and add an entry to familyDefs.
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

// familyDef describes a model family and how to compile its architectures.
type familyDef struct {
	kind string // kind of the last layer, which selects the family
	// fields lists the settings that this kind of layer accepts, separated by spaces. It omits
	// "name", "kind" and "from", which all layers accept.
	fields  string
	part    capability.Part
	compile func(s nn.Spec) (*Compiled, error)
}

// familyDefs lists each model family with the layer kind that selects it. An architecture that
// contains none of these layer kinds is a neural network.
var familyDefs = []familyDef{
	{CountsKind, "units dim recency", countsPart, compileSequenceCounts},
	{MixedKind, "units dim recency", mixedPart, compileSequenceCounts},
	{BasketsKind, "units dim", basketsPart, compileBaskets},
	{EventsKind, "units dim recency", eventsPart, compileEvents},
	{TreesKind, "units trees depth bins rate leaf_rows level tails rows columns", treesPart,
		compileTrees},
	{ForestKind, "units trees rows dim groups activation", forestPart, compileForest},
	{ExternalKind, "units dim", externalPart, compileExternal},
}

// AddForTest lets a test in another package register a model family. Call it before any
// architecture is compiled. Such a test is kept outside this package, because Go would otherwise
// recompile most of choir for it.
func AddForTest(kind string, part capability.Part, compile func(nn.Spec) (*Compiled, error)) {
	familyDefs = append(familyDefs, familyDef{kind: kind, part: part, compile: compile})
}

var networkDef = familyDef{part: networkPart, compile: compileNetwork}

// familyOf returns the family of an architecture and the index of the layer that selects it. The
// index is -1 for a neural network.
func familyOf(layers []nn.LayerSpec) (r familyDef, layer int) {
	for i, l := range layers {
		if k := slices.IndexFunc(familyDefs, func(r familyDef) bool { return r.kind == l.Kind }); k >= 0 {
			return familyDefs[k], i
		}
	}
	return networkDef, -1
}

// Part returns the capabilities of an architecture's family. Compile may restrict them further,
// depending on the layers.
func Part(layers []nn.LayerSpec) capability.Part {
	r, layer := familyOf(layers)
	// Each round adds one tree, so a tree model normally needs as many rounds as it has trees.
	if layer >= 0 && layers[layer].Trees > 0 {
		r.part.DefaultRounds = uint64(layers[layer].Trees)
	}
	return r.part
}

// Kinds maps each layer kind to the settings that it accepts. The lists omit "name", "kind" and
// "from", which all layers accept.
func Kinds() map[string]string {
	kinds := nn.Kinds()
	for _, r := range familyDefs {
		kinds[r.kind] = r.fields
	}
	return kinds
}

// Compiled is a compiled architecture of any family. It is immutable and may be shared.
type Compiled struct {
	family.Family
	Output  []int       // shape of one example's outputs
	Tensors flat.Layout // layout of the parameters, in order
	Layers  []nn.LayerInfo
	// Trained is the part of the model that is trained with gradients, or nil if there is none. Its
	// parameters precede all others. If the whole model is trained with gradients, Trained points
	// back to this struct.
	Trained *Compiled
	// Net is the neural network that is trained with gradients. It is nil if the model has no
	// network, or if an external trainer runs the model.
	Net *nn.Network
	// runBy is non-nil if only another program can run the model. Operations that choir cannot
	// perform on such a model return this error.
	runBy error

	// Compile sets the fields below.
	Spec nn.Spec
	Loss losses.Loss
	Size int
	Part capability.Part
}

// Compile validates and compiles an architecture. Its errors wrap an nn.SpecError.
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

// AddLast appends the last layer of the architecture s to c.Layers, and appends that layer's
// tensors to c.Tensors. The last layer is the one that determines the model family.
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

// CheckSingleLayer returns an error unless s consists of a single layer that reads the input.
func CheckSingleLayer(s nn.Spec) error {
	if l := s.Layers[len(s.Layers)-1]; len(s.Layers) > 1 ||
		l.From != nil && !slices.Equal(l.From, []string{"input"}) {
		return fmt.Errorf("%s must be the only layer and must read the input", l.Kind)
	}
	return nil
}

// Optional interfaces that a family may implement in addition to family.Family.
type (
	// columnReader is implemented by families that accept only some kinds of columns.
	columnReader interface {
		checkTables(s *schemas.Schema) error
	}
	// paramChecker is implemented by families that must validate their parameters. Some of these
	// parameters are indices, so being finite is not enough to make them valid.
	paramChecker interface {
		checkParams(params []float32) error
	}
	// int8Capable is implemented by families that can predict with int8 weights. It is required of
	// any family that offers capability.Compression.
	int8Capable interface {
		int8Predictor(tensors []flat.Int8Tensor) family.Predictor
	}
	// onnxExporter is implemented by families that can be exported to ONNX. `weights` holds all of
	// the model's tensors in order.
	onnxExporter interface {
		onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value
	}
)

// CheckTables returns an error if the model cannot read the schema's columns. For example, the
// schema may allow more ids than the model's embedding table has rows.
func (c *Compiled) CheckTables(s *schemas.Schema) error {
	if c.Spec.Repeats() && s.LabelColumn().Kind != schemas.ID {
		return fmt.Errorf("the last layer sets repeats, but label %s is not an id column; repeats "+
			"applies only to labels of kind id", s.Label)
	}
	if s.Problem() == schemas.Texts && !c.Part.Has(capability.Trainer) {
		return schemas.CheckBuiltinLabel(s)
	}
	if s.Inputs() == textvalue.Inputs && !c.Part.Has(capability.Trainer) {
		return fmt.Errorf("the setting inputs: %s requires an external trainer; remove the setting",
			s.Inputs())
	}
	if f, ok := c.Family.(columnReader); ok {
		return f.checkTables(s)
	}
	return nil
}

// CheckParams returns an error if params is not a valid model of the family. params must hold
// c.Size finite values.
func (c *Compiled) CheckParams(params []float32) error {
	if f, ok := c.Family.(paramChecker); ok {
		return f.checkParams(params)
	}
	return nil
}

// Quantise quantises the weights to int8. The weights must be finite.
func (c *Compiled) Quantise(params []float32) ([]flat.Int8Tensor, error) {
	if _, ok := c.Family.(int8Capable); !ok {
		return nil, c.unsupported("cannot be quantised to int8")
	}
	return c.Tensors.Quantise(params)
}

// Int8Predictor returns a predictor for tensors returned by Quantise.
func (c *Compiled) Int8Predictor(tensors []flat.Int8Tensor) family.Predictor {
	if f, ok := c.Family.(int8Capable); ok {
		return f.int8Predictor(tensors)
	}
	return c.Predictor(dequantised(c.Tensors, tensors))
}

// dequantised converts int8 tensors with the layout l to a flat float32 parameter vector.
func dequantised(l flat.Layout, tensors []flat.Int8Tensor) (params []float32) {
	for i, t := range l {
		t.Offset, params = len(params), append(params, make([]float32, t.Len())...)
		flat.Dequantise(tensors[i], t, params)
	}
	return params
}

// Export prepares an ONNX export of the quantised tensors, or of params if tensors is nil.
func (c *Compiled) Export(params []float32, tensors []flat.Int8Tensor) (e onnx.Export, err error) {
	f, ok := c.Family.(onnxExporter)
	switch {
	case !ok:
		return e, c.unsupported("cannot be exported to ONNX")
	case tensors != nil:
		err = c.Tensors.CheckInt8(tensors)
	case len(params) != c.Size:
		err = fmt.Errorf("got %d parameters; expected %d", len(params), c.Size)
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

// unsupported returns the error for an operation that the family does not support.
func (c *Compiled) unsupported(what string) error {
	return cmp.Or(c.runBy, fmt.Errorf("%s %s", c.Part.Name, what))
}

// PredictorBytes estimates a predictor's memory use in bytes. The first result covers the copies
// that the predictor makes of the parameters. The second covers the buffers that each concurrent
// prediction needs.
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
