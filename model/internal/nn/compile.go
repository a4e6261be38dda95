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

// Network is a compiled architecture: its shapes fit, and every parameter has a place in one flat
// slice, layer by layer, each layer's tensors in a fixed order. It is immutable and may be shared.
type Network struct {
	spec  Spec
	nodes []node
	size  int
	// trained has the parameters of the layers that are not frozen.
	trained []flat.Range
	loss    losses.Loss
}

// node is a layer in its network.
type node struct {
	layer
	name        string
	kind        string
	inputs      []int // nodes whose outputs it reads; -1 is the input
	widths      []int // number of values in an example of each input
	width       int   // number of values in an example of the output
	paramOffset int   // index of its first parameter
	// node that owns the output's memory: itself, the node that a view shows, or -1 for the input
	root       int
	table      lookup // the layer if it is a lookup, or nil
	frozen     bool   // whether training leaves its parameters as they are
	needsGrad  bool   // whether it or a layer below it is trained, so that it needs a gradient
	accumulate []bool // for each input: whether another reader has already written its gradient
}

// SpecError says what is wrong with an architecture, and in which part.
type SpecError struct {
	Part string // named like the keys of a file: input, layers, layers[2], loss
	err  error
}

func (e *SpecError) Error() string { return e.err.Error() }
func (e *SpecError) Unwrap() error { return e.err }

func specError(part, format string, args ...any) error {
	return &SpecError{part, setting.At(part, fmt.Errorf(format, args...))}
}

// LayerError returns an error of layer i, or nil for nil.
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
		return nil, specError("layers", "no layer has parameters to learn")
	}
	if len(n.trained) == 0 {
		return nil, specError("layers", "all layers with parameters are frozen: %s; leave one to train",
			n.describeFreezable())
	}
	n.loss, err = s.NewLoss(n.OutputShape())
	return n, err
}

// compiler lays out one network.
type compiler struct {
	network    *Network
	nodeByName map[string]int // node by name
	consumed   []bool         // whether another node reads its output
	values     int            // number of values in an example, summed over the layers
}

var layerName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,39}$`)

// layer adds a node.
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
		return fmt.Errorf("it reads %s, but must read ids from the input", n.nodes[at.inputs[0]].name)
	}
	at.width = flat.NumElements(at.output())
	if c.values += at.width; c.values > maxValues {
		return fmt.Errorf("%d values an example up to here, at most 2^26", c.values)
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
		return fmt.Errorf("%d parameters up to here, at most 2^28", n.size)
	}
	c.nodeByName[l.Name] = len(n.nodes)
	n.nodes, c.consumed = append(n.nodes, at), append(c.consumed, false)
	return nil
}

// inputs resolves the names of the layers that a layer reads.
func (c *compiler) inputs(l LayerSpec, at *node) (shapes [][]int, err error) {
	if l.From == nil {
		at.inputs = []int{len(c.network.nodes) - 1}
	}
	for _, name := range l.From {
		i, ok := c.nodeByName[name]
		if !ok {
			return nil, fmt.Errorf("from %.40q, which is not input or a layer before it", name)
		}
		at.inputs = append(at.inputs, i)
	}
	if want := kinds[l.Kind].numInputs; want > 0 && len(at.inputs) != want || want == 0 &&
		(len(at.inputs) < 2 || len(at.inputs) > maxLayers) {
		return nil, fmt.Errorf("it reads %d layers; want %s", len(at.inputs),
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

// checkUsed returns an error if no layer reads the output of a layer before the last.
func (c *compiler) checkUsed() error {
	last := len(c.consumed) - 1
	if i := slices.Index(c.consumed[:last], false); i >= 0 {
		return c.network.spec.LayerError(i, errors.New("no layer reads it, and it is not the last"))
	}
	return nil
}

// markAccumulation decides, for each value that several nodes read, which node writes its gradient
// in the backward pass and which ones add to it.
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

// Freeze returns the network's layers, of which those are frozen, too, whose names match a pattern.
// A pattern that names no layer with parameters is an error, and so is freezing all.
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
			return nil, fmt.Errorf("has %.60q, which names no layer with parameters; there are %s",
				pattern, n.describeFreezable())
		}
	}
	for i := range n.nodes {
		if n.nodes[i].size() > 0 && !s.Layers[i].Frozen {
			return s.Layers, nil
		}
	}
	return nil, fmt.Errorf("leaves nothing to train; leave out one of %s", n.describeFreezable())
}

// describeFreezable lists the layers with parameters for an error: of many, the first and the last.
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

// root is the node that owns the memory of node i's output.
func (n *Network) root(i int) int {
	if i < 0 {
		return i
	}
	return n.nodes[i].root
}

// Size is the number of parameters.
func (n *Network) Size() int { return n.size }

// Inputs is the number of values of one example.
func (n *Network) Inputs() int { return flat.NumElements(n.spec.Input) }

func (n *Network) Outputs() int { return n.last().width }

// OutputShape is the shape of these values.
func (n *Network) OutputShape() []int { return n.last().output() }

// Targets is the number of targets that one example is trained with.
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

// paramsOf returns the node's part of the flat parameters, or of a gradient.
func (n *node) paramsOf(params []float32) []float32 {
	end := n.paramOffset + n.size()
	return params[n.paramOffset:end:end]
}

// LayerInfo describes a layer for people.
type LayerInfo struct {
	Name       string   `json:"name"`
	Kind       string   `json:"kind"`
	From       []string `json:"from"`
	Output     []int    `json:"output"`
	Parameters int      `json:"parameters"`
	// for one example forward; a multiplication with an addition counts as two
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

// work is the number of float32s of temporary memory that a batch needs.
func (n *Network) work(batch int) int {
	limit := 0
	for i := range n.nodes {
		limit = max(limit, n.nodes[i].layer.work(batch))
	}
	return limit
}

// Largest number of values that a batch may hold in one layer, and a Trainer in all layers with
// gradients: 256 MiB and 4 GiB.
const (
	maxActivations   = 1 << 26
	maxTrainerValues = 1 << 30
)

// CheckBatch returns an error if a Trainer would need too much memory for batches of this size.
func (n *Network) CheckBatch(rows int) error {
	if err := CheckRows(rows, n.widest()); err != nil {
		return err
	}
	held := 0 // values in an example
	for i := range n.nodes {
		held += 2*n.nodes[i].width + n.nodes[i].layer.scratch(1)
	}
	if int64(rows)*int64(held) > maxTrainerValues {
		return fmt.Errorf("batch of %d rows with %d values each in all layers, want at most 2^30 values together", rows, held)
	}
	return nil
}

// widest is the number of values of an example that the widest layer holds while training.
func (n *Network) widest() int {
	widest := n.widestOutput()
	for i := range n.nodes {
		widest = max(widest, n.nodes[i].layer.scratch(1))
	}
	return widest
}

// widestOutput is the number of values of an example in the widest output or input.
func (n *Network) widestOutput() int {
	widest := n.Inputs()
	for i := range n.nodes {
		widest = max(widest, n.nodes[i].width)
	}
	return widest
}

// CheckRows returns an error for too many rows in a batch, whose widest layer has so many values.
func CheckRows(rows, widest int) error {
	if rows < 1 || rows > 1<<16 {
		return fmt.Errorf("batch of %d, want 1 to 2^16", rows)
	}
	if int64(rows)*int64(widest) > maxActivations {
		return fmt.Errorf("batch of %d rows of up to %d values, at most 2^26 values", rows, widest)
	}
	return nil
}
