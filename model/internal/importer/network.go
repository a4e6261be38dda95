package importer

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// network builds the finished model whose output layer is `last`. It merges adjacent layers where
// possible, names the layers and validates the result.
func (b *builder) network(last *layer) (Result, error) {
	freezeFormulas(last)
	layers := b.fuse(last)
	if len(layers) == 0 {
		return Result{}, errors.New("the graph outputs its input unchanged; export a trained model")
	}
	ensureTrainable(layers)
	assignNames(layers)
	b.input.Name = "input"
	r := Result{Spec: nn.Spec{Input: slices.Clone(b.in.Shape)}, codes: map[string][]schemas.Spread{}}
	var tensors [][]float32
	before := b.input
	for _, l := range layers {
		if len(l.from) > 1 || l.from[0] != before {
			for _, from := range l.from {
				l.From = append(l.From, from.Name)
			}
		}
		r.Spec.Layers, before = append(r.Spec.Layers, l.LayerSpec), l
		tensors = append(tensors, l.tensors...)
		if l.codes != nil {
			r.codes[l.Name] = codeStatistics(l.codes)
		}
	}
	if err := checkLayers(r.Spec, layers); err != nil {
		return Result{}, err
	}
	if r.Params = slices.Concat(tensors...); !flat.Finite(r.Params) {
		return Result{}, errors.New("the graph has weights that are not finite, or divides by zero; " +
			"export a model whose training has not diverged")
	}
	return r, nil
}

// freezeFormulas freezes the constants in the input of a logarithm, a square root or a reciprocal,
// so that training cannot change them.
//
// It also simplifies groups of layers that merely reorder values: each group becomes one gather
// layer. It skips this step if the network would then require a newer protocol version.
func freezeFormulas(last *layer) {
	layers, _ := topologicalOrder(last)
	specs, seen := make([]nn.LayerSpec, len(layers)), map[*layer]bool{}
	for i, l := range layers {
		specs[i] = l.LayerSpec
		if slices.Contains([]string{"log", "sqrt", "reciprocal"}, l.Activation) {
			l.freezeConstants(seen)
		}
	}
	if !nn.HasFormulas(specs) {
		return
	}
	for _, l := range layers {
		if l.asGather != nil {
			*l = *l.asGather
		}
	}
}

// freezeConstants freezes the scale layers that feed into l, because they hold the constants of a
// formula. For example, training must not change the 1 in "1 - p", or make a normalisation's
// epsilon negative.
//
// It searches backwards from l. It stops at a sigmoid, and at layers with weights (such as dense
// layers), except scale layers.
func (l *layer) freezeConstants(seen map[*layer]bool) {
	if seen[l] || l.Activation == "sigmoid" || l.tensors != nil && l.Kind != "scale" {
		return
	}
	seen[l] = true
	// A scale layer that directly follows a dense or conv layer holds that layer's bias, so it
	// stays trainable.
	if l.Kind == "scale" && l.from[0].Kind != "dense" && l.from[0].Kind != "conv" {
		l.Frozen = true
	}
	for _, from := range l.from {
		from.freezeConstants(seen)
	}
}

// ensureTrainable unfreezes the last frozen layer if no layer has trainable parameters, because
// package nn requires at least one.
func ensureTrainable(layers []*layer) {
	if slices.ContainsFunc(layers, func(l *layer) bool { return l.tensors != nil && !l.Frozen }) {
		return
	}
	for _, l := range slices.Backward(layers) {
		if l.Frozen {
			l.Frozen = false
			return
		}
	}
}

// checkLayers compiles the architecture, and checks that each layer has the output shape and
// parameter count that the importer expects.
func checkLayers(spec nn.Spec, layers []*layer) error {
	// Compile needs a loss. Use "squared" as a placeholder, because it accepts any output shape.
	spec.Loss = "squared"
	network, err := spec.Compile()
	if err != nil {
		return fmt.Errorf("the graph cannot be expressed with choir's layers: %w; %s",
			err, unsupportedHint)
	}
	for i, info := range network.Layers() {
		parameters := 0
		for _, t := range layers[i].tensors {
			parameters += len(t)
		}
		if !slices.Equal(info.Output, layers[i].shape) || info.Parameters != parameters {
			return fmt.Errorf("layer %s: %w", info.Name, errMismatch)
		}
	}
	return nil
}

var errMismatch = errors.New("the imported layer's shape differs from the shape in the graph; " +
	"please report this as a bug")

// topologicalOrder returns the given layer and all layers that it depends on, each after its
// inputs. The network's input is omitted. The second result counts how often each layer's output is
// read.
func topologicalOrder(last *layer) (layers []*layer, readers map[*layer]int) {
	readers = map[*layer]int{}
	var visit func(l *layer)
	visit = func(l *layer) {
		if readers[l]++; readers[l] > 1 || l.Kind == "" {
			return
		}
		for _, from := range l.from {
			visit(from)
		}
		layers = append(layers, l)
	}
	visit(last)
	return layers, readers
}

// fuse merges each layer into the layer that produces its input, where possible, and returns the
// remaining layers. It does not merge into a layer whose output is also used elsewhere.
func (b *builder) fuse(last *layer) []*layer {
	layers, readers := topologicalOrder(last)
	for _, l := range layers {
		from := l.from[0]
		switch {
		case readers[from] > 1:
		case from.fuseNext(l, &b.constantBudget):
			*l = *from
		case l.isLastStep() && readers[from.from[0]] == 1:
			*l = *from.from[0]
			l.Sequence, l.shape = false, []int{l.Units}
		}
	}
	layers, _ = topologicalOrder(last)
	return layers
}

// fuseNext tries to merge the following layer into l, and reports whether it succeeded. Only
// activation and scale layers can be merged.
//
// *room is the remaining work budget of the model import. Merging a scale layer rewrites all of l's
// weights, so fuseNext subtracts their number from the budget.
func (l *layer) fuseNext(next *layer, room *int) bool {
	if l.Activation != "" || !slices.Contains([]string{"dense", "conv", "scale"}, l.Kind) {
		return false
	}
	switch {
	case next.Kind == "activation" && nn.Fusable(next.Activation):
		l.Activation = next.Activation
	case next.Kind == "scale" && next.Frozen == l.Frozen &&
		chargeBudget(room, len(l.tensors[0])) == nil:
		factor, shift := next.tensors[0], next.tensors[1]
		for outputs := range slices.Chunk(l.tensors[0], len(factor)) {
			for i := range outputs {
				outputs[i] *= factor[i]
			}
		}
		for i, bias := range l.tensors[1] {
			l.tensors[1][i] = float32(bias*factor[i]) + shift[i]
		}
	default:
		return false
	}
	return true
}

// isLastStep reports whether l extracts the last time step from a recurrent layer's output. It
// looks for a "select" layer that follows a "flatten" layer.
func (l *layer) isLastStep() bool {
	if l.Kind != "select" || l.from[0].Kind != "flatten" || len(l.Spans) != 1 {
		return false
	}
	steps := l.from[0].from[0]
	end := size(steps.shape)
	return steps.Sequence && slices.Equal(l.Spans[0], []int{end - steps.Units, end})
}
