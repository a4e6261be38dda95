// Package nn has neural networks: layers, and a trainer and a predictor for any graph of them. All
// parameters lie in one flat slice. It knows no other family of models, and no files.
// model/DESIGN.md explains how it trains.
//
// A function that package model offers under the same name has its comment there.
package nn

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/protocol"
	"choir.example/model/internal/losses"
)

// Spec describes an architecture: a directed acyclic graph of layers in topological order, the
// shape of an example, and a loss. It is plain data with the same form in JSON and YAML. Compile
// checks it and returns a Network.
type Spec struct {
	// shape of one example: [features], [height, width, channels], or [ids]
	Input []int `json:"input" yaml:"input"`
	// each layer reads earlier ones; the last one is the output
	Layers []LayerSpec `json:"layers" yaml:"layers"`
	Loss   string      `json:"loss" yaml:"loss"` // what training minimises, one of Losses
}

// LayerSpec describes one layer. The table of kinds says which fields a kind takes; any other field
// is an error.
type LayerSpec struct {
	// name of the layer; default: the kind and the layer's number, as in dense3
	Name string `json:"name,omitempty" yaml:"name"`
	Kind string `json:"kind" yaml:"kind"` // one of Kinds. Each takes the keys in its brackets
	// names of the layers that it reads, or "input"; default: the previous layer
	From []string `json:"from,omitempty" yaml:"from"`

	Units int `json:"units,omitempty" yaml:"units"` // outputs of a dense layer
	// output channels of a convolution
	Filters int `json:"filters,omitempty" yaml:"filters"`
	Kernel  int `json:"kernel,omitempty" yaml:"kernel"` // side of a square window
	// step of the window; default 1, for pools the kernel
	Stride int `json:"stride,omitempty" yaml:"stride"`
	// rows and columns of zeros added at each side; maxpool ignores them, avgpool counts them
	Padding int `json:"padding,omitempty" yaml:"padding"`
	Groups  int `json:"groups,omitempty" yaml:"groups"` // groups of channels; default 1
	// relu, relu6, sigmoid, hardsigmoid or tanh; in a layer of kind activation also hardswish, silu,
	// gelu, leaky-relu, log-sigmoid, exp, log, logit, sqrt, reciprocal or erf; default none
	Activation string `json:"activation,omitempty" yaml:"activation"`
	// share of values that dropout sets to zero
	Rate float64 `json:"rate,omitempty" yaml:"rate"`
	// number of ids in each embedding table; a single table is shared by all columns
	Rows []int `json:"rows,omitempty" yaml:"rows"`
	// columns of the input that an embedding reads; default all
	Columns []int `json:"columns,omitempty" yaml:"columns"`
	// length of an embedding; for counts, the number of neighbours kept for an item
	Dim int `json:"dim,omitempty" yaml:"dim"`
	// for an embedding bag: mean, sum, or sqrt, the sum over the root of the count, which is at least
	// a quarter of the places; default mean
	Pool string `json:"pool,omitempty" yaml:"pool"`
	// number of stacked recurrent layers; default 1
	Depth int `json:"depth,omitempty" yaml:"depth"`
	// whether a recurrent layer returns every step instead of only the last
	Sequence bool `json:"sequence,omitempty" yaml:"sequence"`
	// for counts and embedding bags: the n-th place from the end weighs 1/n^recency
	Recency float64 `json:"recency,omitempty" yaml:"recency"`
	Trees   int     `json:"trees,omitempty" yaml:"trees"` // for trees, as in the architecture trees
	Bins    int     `json:"bins,omitempty" yaml:"bins"`   // the same
	// for trees, as in the architecture trees
	LeafRows int `json:"leaf_rows,omitempty" yaml:"leaf_rows"`
	// for the last layer of a recommender, of any kind: it also offers items that a customer has
	Repeats bool `json:"repeats,omitempty" yaml:"repeats"`
	// parts of the input that select or an embedding bag reads, or of the last axis that channels
	// passes on, each as [first, last + 1]
	Spans [][]int `json:"spans,omitempty" yaml:"spans"`
	// values of its input that gather passes on, in runs of [first, count, step]
	Runs  [][]int `json:"runs,omitempty" yaml:"runs"`
	Shape []int   `json:"shape,omitempty" yaml:"shape"` // of the output of gather
	// factor of an embedding bag's output, by whose square SGD moves it faster; default 1
	Gain float64 `json:"gain,omitempty" yaml:"gain"`
	// whether an embedding starts as zeros, so that an id that nobody has trained says nothing
	Zeros bool `json:"zeros,omitempty" yaml:"zeros"`
	// for a layer with parameters, of any kind: training leaves them as they are
	Frozen bool `json:"frozen,omitempty" yaml:"frozen"`
}

// Protocol returns the oldest protocol version that has these layers.
func Protocol(layers []LayerSpec) uint32 {
	if slices.ContainsFunc(layers, func(l LayerSpec) bool {
		_, isFunction := formulaFuncs[l.Activation]
		return l.Kind == "activation" &&
			(isFunction || l.Activation == "exp" || l.Activation == "logit") ||
			l.Activation == "mean-logit" || // a forest's link
			slices.Contains([]string{"dot", "gather", "sum", "where"}, l.Kind)
	}) {
		return protocol.FormulaLayers.Version()
	}
	if slices.ContainsFunc(layers, func(l LayerSpec) bool {
		return l.Spans != nil || l.Gain != 0 || l.Zeros || l.Pool == "sqrt" ||
			l.Kind == "multiply" || l.Kind == "scale" || l.Kind != "conv" && l.Padding != 0 ||
			!slices.Contains([]string{"", "relu", "sigmoid", "tanh"}, l.Activation) || l.Frozen
	}) {
		return protocol.ExtendedLayers.Version()
	}
	return protocol.Oldest
}

// Limits for architectures from untrusted sources, against excessive allocations.
const (
	maxLayers = 256
	// length of an axis: a dot product of this many int8 values, at most 128·127 each, stays below
	// 2^31
	MaxWidth      = 1 << 17
	maxExample    = 1 << 24 // values of one example in a layer
	MaxParameters = 1 << 28
	maxValues     = 1 << 26 // values of one example in all layers together
	maxWindows    = 1 << 28 // values in all windows of a convolution
)

// layerKind is a row of the table of layers.
type layerKind struct {
	fields    string // fields of LayerSpec that it takes beside name, kind and from
	numInputs int    // number of inputs; 0 for two or more
	build     func(l LayerSpec, in [][]int) (layer, error)
}

// kinds is the table of layers by LayerSpec.Kind.
var kinds = map[string]layerKind{
	"activation": {"activation", 1, newActivation},
	"add":        {"", 0, newAdd},
	"avgpool":    {"kernel stride padding", 1, newAvgPool},
	"channels":   {"spans", 1, newChannels},
	"concat":     {"", 0, newConcat},
	"conv":       {"filters kernel stride padding groups activation", 1, newConv},
	"dense":      {"units activation", 1, newDense},
	"dropout":    {"rate", 1, newDropout},
	"flatten":    {"", 1, newFlatten},
	"globalpool": {"", 1, newGlobalPool},
	"groupnorm":  {"groups", 1, newGroupNorm},
	"layernorm":  {"", 1, newLayerNorm},
	"maxpool":    {"kernel stride padding", 1, newMaxPool},
	"multiply":   {"", 2, newMultiply},
	"scale":      {"activation", 1, newScale},
	"select":     {"spans", 1, newSelect},
	"shuffle":    {"groups", 1, newShuffle},

	"dot":    {"", 2, newDot},
	"gather": {"runs shape", 1, newGather},
	"sum":    {"", 1, newSum},
	"where":  {"", 3, newWhere},

	"embedding":     {"rows columns dim zeros", 1, newEmbedding},
	"embedding-bag": {"rows dim pool recency spans gain zeros", 1, newEmbeddingBag},
	"factorisation": {"", 2, newFactorisation},
	"gru":           {"units depth sequence", 1, newGRU},
	"lstm":          {"units depth sequence", 1, newLSTM},
	"rnn":           {"units depth sequence", 1, newRNN},
}

// Kinds returns the fields that each kind of layer takes beside name, kind and from.
func Kinds() map[string]string {
	fields := map[string]string{}
	for name, k := range kinds {
		fields[name] = k.fields
	}
	return fields
}

// LayerName returns the name of layer i, which is its kind and number unless it has another.
func (s Spec) LayerName(i int) string {
	return cmp.Or(s.Layers[i].Name, fmt.Sprintf("%s%d", s.Layers[i].Kind, i+1))
}

// CheckLayer checks the name of layer i, and that it has only these fields.
func (s Spec) CheckLayer(i int, fields string) error {
	l, name := s.Layers[i], s.LayerName(i)
	taken := name == "input"
	for before := range i {
		taken = taken || s.LayerName(before) == name
	}
	if taken || !layerName.MatchString(name) {
		return errors.New("the name is taken, or is not 1 to 40 of a-z, 0-9, dot, dash and underscore")
	}
	allowed := append(strings.Fields(fields), "name", "kind", "from")
	if _, ok := kinds[l.Kind]; ok {
		allowed = append(allowed, "frozen") // the compiler knows whether it has parameters
	}
	if i == len(s.Layers)-1 {
		allowed = append(allowed, "repeats")
	}
	v := reflect.ValueOf(l)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Tag.Get("yaml"); !v.Field(i).IsZero() &&
			!slices.Contains(allowed, name) {
			return setting.At(name, fmt.Errorf("a %s layer has no %s; beside name and from it takes %s",
				l.Kind, name, strings.ReplaceAll(cmp.Or(fields, "nothing"), " ", ", ")))
		}
	}
	return nil
}

// Repeats reports whether the last layer has that setting.
func (s Spec) Repeats() bool { return len(s.Layers) > 0 && s.Layers[len(s.Layers)-1].Repeats }

// CheckOutline checks what all families have: the input's shape and the number of layers.
func (s Spec) CheckOutline() error {
	if err := checkShape(s.Input); err != nil {
		return specError("input", "input: %w", err)
	}
	if len(s.Layers) < 1 || len(s.Layers) > maxLayers {
		return specError("layers", "%d layers, want 1 to %d", len(s.Layers), maxLayers)
	}
	return nil
}

// NewLoss returns the architecture's loss for outputs of a shape.
func (s Spec) NewLoss(output []int) (losses.Loss, error) {
	l, err := losses.New(s.Loss, output)
	if err != nil {
		return nil, specError("loss", "loss: %w", err)
	}
	return l, nil
}

// sortedNames returns the sorted keys of a table, without "".
func sortedNames[V any](table map[string]V) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(table)), func(s string) bool { return s == "" })
}

// CheckRange returns an error if a setting is out of its range.
func CheckRange(field string, value, low, top int) error {
	if value < low || value > top {
		return setting.Errorf(field, " %d, want %d to %d", value, low, top)
	}
	return nil
}

// checkShape returns an error if a shape is empty or holds too many values.
func checkShape(shape []int) error {
	if len(shape) < 1 || len(shape) > 3 {
		return fmt.Errorf("%d axes, want 1 to 3", len(shape))
	}
	n := int64(1)
	for _, d := range shape {
		if d < 1 || d > MaxWidth || n*int64(d) > maxExample {
			return fmt.Errorf("shape %v, want axes of 1 to 2^17 and at most 2^24 values", shape)
		}
		n *= int64(d)
	}
	return nil
}

// Output returns the shape that a layer of a known kind makes of inputs of these shapes, of which
// there must be as many as it reads.
func (l LayerSpec) Output(in [][]int) ([]int, error) {
	built, err := kinds[l.Kind].build(l, in)
	if err != nil {
		return nil, err
	}
	return built.output(), nil
}

// Unfrozen returns a copy of the architecture in which no layer is frozen. Its parameters are the
// same.
func (s Spec) Unfrozen() Spec {
	s.Layers = slices.Clone(s.Layers)
	for i := range s.Layers {
		s.Layers[i].Frozen = false
	}
	return s
}
