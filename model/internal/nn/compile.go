package nn

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/losses"
)

// Network is a compiled architecture whose shapes have been validated. Its parameters are laid out
// in one flat slice, layer by layer, with each layer's tensors in a fixed order. A Network is
// immutable and may be shared.
type Network struct {
	spec  Spec
	nodes []node
	size  int
	// trained lists the parameter ranges of the layers that are not frozen.
	trained []flat.Range
	loss    losses.Loss
}

// node is a layer together with its connections and parameter offset in the network's graph.
type node struct {
	layer
	name        string
	kind        string
	inputs      []int // indices of this layer's input nodes; -1 means the network's input
	widths      []int // number of values per example in each input
	width       int   // number of values per example in the output
	paramOffset int   // index of the layer's first parameter in the network's parameters
	// root is the index of the graph node whose buffer holds this node's output. That is normally
	// the node itself. A node that only reshapes its input reuses the input's buffer. The value -1
	// means the network's input.
	root int
	// table is the layer itself if the layer looks up ids in an embedding table, and nil otherwise.
	table     lookup
	frozen    bool // whether training leaves the parameters unchanged
	needsGrad bool // whether this layer or any layer that feeds it is trained
	// accumulate[i] is true if another layer writes the gradient of input i first. The backward
	// pass must then add to that gradient instead of overwriting it.
	accumulate []bool
}

// SpecError describes an invalid architecture and identifies the invalid part.
type SpecError struct {
	// Part is the key of the invalid setting in the architecture file, such as "input", "layers[2]"
	// or "loss".
	Part string
	err  error
}

func (e *SpecError) Error() string { return e.err.Error() }
func (e *SpecError) Unwrap() error { return e.err }

func specError(part, format string, args ...any) error {
	return &SpecError{part, setting.At(part, fmt.Errorf(format, args...))}
}

// LayerError wraps err in a SpecError for layer i. It returns nil if err is nil.
func (s Spec) LayerError(i int, err error) error {
	if err == nil {
		return nil
	}
	return &SpecError{fmt.Sprintf("layers[%d]", i),
		setting.At(fmt.Sprintf("layers.%d", i), fmt.Errorf("layer %.40s: %w", s.LayerName(i), err))}
}

func (s Spec) Compile() (*Network, error) {
	if err := s.CheckOutline(); err != nil {
		return nil, err
	}
	c := compiler{network: &Network{spec: s}, nodeByName: map[string]int{"input": -1}}
	for i, l := range s.Layers {
		l.Name = s.LayerName(i)
		if err := c.layer(l); err != nil {
			return nil, s.LayerError(i, err)
		}
	}
	if err := c.checkUsed(); err != nil {
		return nil, err
	}
	c.markAccumulation()
	var err error
	n := c.network
	if n.size == 0 {
		return nil, specError("layers", "no layer has trainable parameters")
	}
	if len(n.trained) == 0 {
		return nil, specError("layers", "all layers with parameters are frozen (%s); unfreeze at "+
			"least one",
			n.describeFreezable())
	}
	n.loss, err = s.NewLoss(n.OutputShape())
	return n, err
}

// compiler holds the state needed to compile one network.
type compiler struct {
	network    *Network
	nodeByName map[string]int // node index by layer name
	consumed   []bool         // for each node, whether another node reads its output
	values     int            // number of output values per example, summed over all layers
}

var layerName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,39}$`)

// layer validates l and appends it to the network as a node.
func (c *compiler) layer(l LayerSpec) error {
	n := c.network
	k, ok := kinds[l.Kind]
	if !ok {
		return setting.Errorf("kind", " %w", &nearest.Unknown{Word: l.Kind, Known: sortedNames(kinds)})
	}
	if err := n.spec.CheckLayer(len(n.nodes), k.fields); err != nil {
		return err
	}
	at := node{name: l.Name, kind: l.Kind, paramOffset: n.size, frozen: l.Frozen}
	shapes, err := c.inputs(l, &at)
	if err != nil {
		return err
	}
	if at.layer, err = k.build(l, shapes); err != nil {
		return err
	}
	if err := checkShape(at.output()); err != nil {
		return fmt.Errorf("output: %w", err)
	}
	if l.Frozen && at.size() == 0 {
		return setting.At("frozen", fmt.Errorf("a %s layer has no parameters to freeze", l.Kind))
	}
	at.table, _ = at.layer.(lookup)
	if at.table != nil && n.root(at.inputs[0]) >= 0 {
		return fmt.Errorf("this layer reads %s, but must read ids directly from the input",
			n.nodes[at.inputs[0]].name)
	}
	at.width = flat.NumElements(at.output())
	if c.values += at.width; c.values > maxValues {
		return fmt.Errorf("the layers up to this one produce %d values per example; the maximum is 2^26",
			c.values)
	}
	at.needsGrad, at.root = at.needsGrad || at.trainable(), len(n.nodes)
	if at.trainable() {
		n.trained = appendRange(n.trained, flat.Range{From: at.paramOffset, To: at.paramOffset +
			at.size()})
	}
	if _, ok := at.layer.(reshape); ok {
		at.root = n.root(at.inputs[0])
	}
	if n.size += at.size(); n.size > MaxParameters {
		return fmt.Errorf("the model has %d parameters up to this layer; the maximum is 2^28", n.size)
	}
	c.nodeByName[l.Name] = len(n.nodes)
	n.nodes, c.consumed = append(n.nodes, at), append(c.consumed, false)
	return nil
}

// inputs resolves the names in l.From, records the inputs in the given node, and returns their
// shapes.
func (c *compiler) inputs(l LayerSpec, at *node) (shapes [][]int, err error) {
	if l.From == nil {
		at.inputs = []int{len(c.network.nodes) - 1}
	}
	for _, name := range l.From {
		i, ok := c.nodeByName[name]
		if !ok {
			return nil, fmt.Errorf("the from setting lists %.40q; expected \"input\" or the name of an "+
				"earlier layer", name)
		}
		at.inputs = append(at.inputs, i)
	}
	if want := kinds[l.Kind].numInputs; want > 0 && len(at.inputs) != want || want == 0 &&
		(len(at.inputs) < 2 || len(at.inputs) > maxLayers) {
		return nil, fmt.Errorf("the number of inputs is %d; expected %s", len(at.inputs),
			[...]string{"two or more", "one", "two", "three"}[want])
	}
	for _, i := range at.inputs {
		shape := c.network.spec.Input
		if i >= 0 {
			shape, c.consumed[i] = c.network.nodes[i].output(), true
			at.needsGrad = at.needsGrad || c.network.nodes[i].needsGrad
		}
		shapes, at.widths = append(shapes, shape), append(at.widths, flat.NumElements(shape))
	}
	return shapes, nil
}

// checkUsed returns an error if any layer other than the last has an output that no layer reads.
func (c *compiler) checkUsed() error {
	last := len(c.consumed) - 1
	if i := slices.Index(c.consumed[:last], false); i >= 0 {
		return c.network.spec.LayerError(i, errors.New(
			"no layer reads this layer's output, and it is not the last layer; connect or remove it"))
	}
	return nil
}

// markAccumulation sets node.accumulate wherever several layers read the same output. In the
// backward pass, the first of these layers writes the output's gradient, and each later layer must
// add to that gradient.
func (c *compiler) markAccumulation() {
	nodes := c.network.nodes
	given := make([]bool, len(nodes))
	for i := len(nodes) - 1; i >= 0; i-- {
		nodes[i].accumulate = make([]bool, len(nodes[i].inputs))
		if nodes[i].root != i {
			continue
		}
		for k, from := range nodes[i].inputs {
			if from = c.network.root(from); from >= 0 {
				nodes[i].accumulate[k], given[from] = given[from], true
			}
		}
	}
}

// Freeze returns a copy of the network's layers in which all layers whose names match a pattern are
// also frozen. It returns an error if a pattern matches no layer with parameters, or if no
// trainable layer would remain.
func (n *Network) Freeze(patterns []string) ([]LayerSpec, error) {
	s := n.spec
	s.Layers = slices.Clone(s.Layers)
	for _, pattern := range patterns {
		found := false
		for i := range n.nodes {
			if ok, _ := path.Match(pattern, n.nodes[i].name); ok && n.nodes[i].size() > 0 {
				s.Layers[i].Frozen, found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("contains %.60q, which matches no layer with parameters; the layers "+
				"with parameters are %s",
				pattern, n.describeFreezable())
		}
	}
	for i := range n.nodes {
		if n.nodes[i].size() > 0 && !s.Layers[i].Frozen {
			return s.Layers, nil
		}
	}
	return nil, fmt.Errorf("leaves no layer to train; unfreeze at least one of %s",
		n.describeFreezable())
}

// describeFreezable returns the names of the layers that have parameters, for use in an error
// message. A long list is shortened to its first and last few names.
func (n *Network) describeFreezable() string {
	const each = 8
	var names []string
	for i := range n.nodes {
		if n.nodes[i].size() > 0 {
			names = append(names, n.nodes[i].name)
		}
	}
	if more := len(names) - 2*each; more > 1 {
		names = slices.Replace(names, each, each+more, fmt.Sprintf("%d more", more))
	}
	return strings.Join(names, ", ")
}

// root returns the index of the node that owns the memory of node i's output.
func (n *Network) root(i int) int {
	if i < 0 {
		return i
	}
	return n.nodes[i].root
}

// Size returns the number of parameters.
func (n *Network) Size() int { return n.size }

// Inputs returns the number of input values per example.
func (n *Network) Inputs() int { return flat.NumElements(n.spec.Input) }

func (n *Network) Outputs() int { return n.last().width }

// OutputShape returns the shape of one example's output.
func (n *Network) OutputShape() []int { return n.last().output() }

// Targets returns the number of training targets per example.
func (n *Network) Targets() int { return n.loss.Targets() }

func (n *Network) last() *node { return &n.nodes[len(n.nodes)-1] }

// Tensors lists the tensors in the order of the flat parameters.
func (n *Network) Tensors() flat.Layout {
	var all flat.Layout
	for i := range n.nodes {
		all = append(all, n.nodes[i].namedTensors()...)
	}
	return all
}

// namedTensors returns a node's tensors with their names and offsets in the network.
func (n *node) namedTensors() []flat.Tensor {
	ts := slices.Clone(n.tensors())
	for i := range ts {
		ts[i].Name, ts[i].Offset = n.name+"."+ts[i].Name, n.paramOffset+ts[i].Offset
		ts[i].Frozen = n.frozen
	}
	return ts
}

func (n *Network) Init(params []float32, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0x696e6974))
	for i := range n.nodes {
		n.nodes[i].init(n.nodes[i].paramsOf(params), rng)
	}
}

// trainable reports whether the node has parameters that training changes.
func (n *node) trainable() bool { return n.size() > 0 && !n.frozen }

// paramsOf returns the node's slice of a flat parameter or gradient vector.
func (n *node) paramsOf(params []float32) []float32 {
	end := n.paramOffset + n.size()
	return params[n.paramOffset:end:end]
}

// LayerInfo summarises a layer for display.
type LayerInfo struct {
	Name       string   `json:"name"`
	Kind       string   `json:"kind"`
	From       []string `json:"from"`
	Output     []int    `json:"output"`
	Parameters int      `json:"parameters"`
	// FLOPs is the number of floating-point operations in the forward pass of one example. A
	// multiply-add counts as two.
	FLOPs  int64 `json:"flops"`
	Frozen bool  `json:"frozen,omitempty"`
}

// Layers describes the layers in order.
func (n *Network) Layers() []LayerInfo {
	var infos []LayerInfo
	for i := range n.nodes {
		at := &n.nodes[i]
		info := LayerInfo{at.name, at.kind, nil, at.output(), at.size(), at.flops(), at.frozen}
		for _, from := range at.inputs {
			if from < 0 {
				info.From = append(info.From, "input")
			} else {
				info.From = append(info.From, n.nodes[from].name)
			}
		}
		infos = append(infos, info)
	}
	return infos
}

// work returns the number of float32 values of temporary memory that a batch needs.
func (n *Network) work(batch int) int {
	limit := 0
	for i := range n.nodes {
		limit = max(limit, n.nodes[i].layer.work(batch))
	}
	return limit
}

// Limits on the number of values in a batch: 256 MiB in any one layer, and 4 GiB in all layers of a
// Trainer, including gradients.
const (
	maxActivations   = 1 << 26
	maxTrainerValues = 1 << 30
)

// CheckBatch returns an error if a Trainer would need too much memory for batches of this size.
func (n *Network) CheckBatch(rows int) error {
	if err := CheckRows(rows, n.widest()); err != nil {
		return err
	}
	held := 0 // number of float32 values per example in all layers, including gradients
	for i := range n.nodes {
		held += 2*n.nodes[i].width + n.nodes[i].layer.scratch(1)
	}
	if int64(rows)*int64(held) > maxTrainerValues {
		return fmt.Errorf("a batch of %d rows with %d values per row across all layers exceeds the "+
			"limit of 2^30 values; use a smaller batch", rows, held)
	}
	return nil
}

// widest returns the largest number of values per example that any layer stores during training.
func (n *Network) widest() int {
	widest := n.widestOutput()
	for i := range n.nodes {
		widest = max(widest, n.nodes[i].layer.scratch(1))
	}
	return widest
}

// widestOutput returns the largest number of values per example in the input or in any layer's
// output.
func (n *Network) widestOutput() int {
	widest := n.Inputs()
	for i := range n.nodes {
		widest = max(widest, n.nodes[i].width)
	}
	return widest
}

// CheckRows returns an error if a batch size is out of range or needs too much memory. `widest` is
// the number of values per example in the widest layer.
func CheckRows(rows, widest int) error {
	if rows < 1 || rows > 1<<16 {
		return fmt.Errorf("the batch size is %d; expected 1 to 2^16", rows)
	}
	if int64(rows)*int64(widest) > maxActivations {
		return fmt.Errorf("a batch of %d rows with up to %d values per row exceeds the limit of 2^26 "+
			"values; use a smaller batch", rows, widest)
	}
	return nil
}
