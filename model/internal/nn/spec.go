// Package nn implements neural networks: the layers, and training and prediction for any acyclic
// graph of layers. [Spec.Compile] turns an architecture into a [Network], a [Trainer] trains it,
// and a [Predictor] runs it. All parameters of a network are stored in one flat slice. The package
// does not deal with other model families or with model files. See model/DESIGN.md for how training
// works.
//
// The public package "model" re-exports some of these functions, and has their full documentation.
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
	"choir.example/model/internal/losses"
)

// Spec describes an architecture: the shape of an example, a directed acyclic graph of layers in
// topological order, and a loss. It is plain data with the same structure in JSON and YAML. Compile
// validates it and returns a Network.
type Spec struct {
	// The shape of one example: [features], [height, width, channels] or [ids].
	Input []int `json:"input" yaml:"input"`
	// The layers in order. Each reads the input or earlier layers, and the last one produces the
	// output.
	Layers []LayerSpec `json:"layers" yaml:"layers"`
	Loss   string      `json:"loss" yaml:"loss"` // The loss that training minimises, one of Losses.
}

// LayerSpec describes one layer. Each kind of layer accepts only certain fields (see Kinds);
// setting any other field is an error.
type LayerSpec struct {
	// The layer's name. The default is its kind followed by its position, as in dense3.
	Name string `json:"name,omitempty" yaml:"name"`
	// The kind of layer, one of Kinds. Each kind accepts the keys shown in brackets.
	Kind string `json:"kind" yaml:"kind"`
	// The names of the layers that this layer reads, or "input". The default is the previous layer.
	From []string `json:"from,omitempty" yaml:"from"`

	Units int `json:"units,omitempty" yaml:"units"` // The number of outputs of a dense layer.
	// The number of output channels of a convolution.
	Filters int `json:"filters,omitempty" yaml:"filters"`
	// The side length of the square window of a convolution or pooling layer.
	Kernel int `json:"kernel,omitempty" yaml:"kernel"`
	// The step between windows. The default is 1, or the kernel size for pooling layers.
	Stride int `json:"stride,omitempty" yaml:"stride"`
	// The number of rows and columns of zeros added on each side. maxpool ignores the padding, and
	// avgpool includes it in the mean.
	Padding int `json:"padding,omitempty" yaml:"padding"`
	// The number of channel groups. The default is 1.
	Groups int `json:"groups,omitempty" yaml:"groups"`
	// The activation function: relu, relu6, sigmoid, hardsigmoid or tanh. A layer of kind
	// activation also accepts hardswish, silu, gelu, leaky-relu, log-sigmoid, exp, log, logit,
	// sqrt, reciprocal and erf. The default is none.
	Activation string `json:"activation,omitempty" yaml:"activation"`
	// The fraction of values that dropout sets to zero.
	Rate float64 `json:"rate,omitempty" yaml:"rate"`
	// The number of ids in each embedding table. If the list has only one entry, all columns share
	// one table.
	Rows []int `json:"rows,omitempty" yaml:"rows"`
	// The input columns that an embedding reads. The default is all columns.
	Columns []int `json:"columns,omitempty" yaml:"columns"`
	// The embedding dimension. For a layer of kind "counts", the number of neighbours stored per
	// item.
	Dim int `json:"dim,omitempty" yaml:"dim"`
	// How an embedding bag combines its embeddings: "mean" (the default), "sum" or "sqrt". With
	// "sqrt", the sum is divided by the square root of the number of ids. A bag that is less than a
	// quarter full counts as a quarter full.
	Pool string `json:"pool,omitempty" yaml:"pool"`
	// The number of stacked recurrent layers. The default is 1.
	Depth int `json:"depth,omitempty" yaml:"depth"`
	// Whether a recurrent layer outputs every time step instead of only the final one.
	Sequence bool `json:"sequence,omitempty" yaml:"sequence"`
	// How strongly a "counts" or "embedding-bag" layer favours recent items. The n-th newest item
	// has the weight 1/n^recency.
	Recency float64 `json:"recency,omitempty" yaml:"recency"`
	Trees   int     `json:"trees,omitempty" yaml:"trees"` // For a trees layer; see architecture.trees.
	Bins    int     `json:"bins,omitempty" yaml:"bins"`   // For a trees layer; see architecture.bins.
	// For a trees layer; see architecture.leaf_rows.
	LeafRows int `json:"leaf_rows,omitempty" yaml:"leaf_rows"`
	// For a trees layer, the input that holds the level of a series. choir derives it from the schema.
	Level int `json:"level,omitempty" yaml:"level"`
	// For a trees layer, the number of tail bins at each end. choir derives it from inputs.
	Tails int `json:"tails,omitempty" yaml:"tails"`
	// Whether a recommender may also recommend items that the customer already has. Set it on the
	// last layer, which may be of any kind.
	Repeats bool `json:"repeats,omitempty" yaml:"repeats"`
	// The index ranges to read, each as [first, last + 1]. A "select" or "embedding-bag" layer
	// applies them to its input. A "channels" layer applies them to its input's last axis.
	Spans [][]int `json:"spans,omitempty" yaml:"spans"`
	// The positions of the input values that a gather layer outputs. Each entry is [first, count,
	// step] and describes evenly spaced positions.
	Runs  [][]int `json:"runs,omitempty" yaml:"runs"`
	Shape []int   `json:"shape,omitempty" yaml:"shape"` // The output shape of a gather layer.
	// A factor for an embedding bag's output. With SGD, the bag's effective learning rate is
	// multiplied by the square of this factor. The default is 1.
	Gain float64 `json:"gain,omitempty" yaml:"gain"`
	// Whether an embedding is initialised to zero, so that ids never seen in training have no
	// effect on predictions.
	Zeros bool `json:"zeros,omitempty" yaml:"zeros"`
	// Whether training leaves the layer's parameters unchanged. It applies to any kind of layer
	// that has parameters.
	Frozen bool `json:"frozen,omitempty" yaml:"frozen"`
}

// HasFormulas reports whether the layers compute general formulas, such as the reductions and masks
// of an imported model.
func HasFormulas(layers []LayerSpec) bool {
	return slices.ContainsFunc(layers, func(l LayerSpec) bool {
		_, isFunction := formulaFuncs[l.Activation]
		return l.Kind == "activation" &&
			(isFunction || l.Activation == "exp" || l.Activation == "logit") ||
			// Imported tree ensembles use mean-logit to average several classifiers.
			l.Activation == "mean-logit" ||
			slices.Contains([]string{"dot", "gather", "sum", "where"}, l.Kind)
	})
}

// IsBasic reports whether the layers use only the basic kinds, options and activations. The result
// selects the student of stored jobs, so it must not change for layers that exist today.
func IsBasic(layers []LayerSpec) bool {
	return !HasFormulas(layers) && !slices.ContainsFunc(layers, func(l LayerSpec) bool {
		return l.Tails != 0 || l.Spans != nil || l.Gain != 0 || l.Zeros || l.Pool == "sqrt" ||
			l.Kind == "multiply" || l.Kind == "scale" || l.Kind != "conv" && l.Padding != 0 ||
			!slices.Contains([]string{"", "relu", "sigmoid", "tanh"}, l.Activation) || l.Frozen
	})
}

// Limits that prevent an architecture from an untrusted source from causing excessive allocations.
const (
	maxLayers = 256
	// MaxWidth is the maximum length of an axis. It keeps int8 dot products from overflowing an
	// int32, because each term is at most 128·127.
	MaxWidth      = 1 << 17
	maxExample    = 1 << 24 // maximum number of values that one layer holds for one example
	MaxParameters = 1 << 28
	maxValues     = 1 << 26 // maximum number of values that all layers together hold for one example
	// maxWindows limits the size of a convolution, measured as kernel positions × padded pixels ×
	// channels. The larger of the input and output channel counts is used.
	maxWindows = 1 << 28
)

// layerKind describes one kind of layer and how to build it.
type layerKind struct {
	fields    string // accepted settings other than "name", "kind" and "from"
	numInputs int    // number of inputs; 0 means two or more
	build     func(l LayerSpec, in [][]int) (layer, error)
}

// kinds holds all kinds of layer, keyed by LayerSpec.Kind.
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

// Kinds maps each kind of layer to the settings that it accepts besides "name", "kind" and "from".
func Kinds() map[string]string {
	fields := map[string]string{}
	for name, k := range kinds {
		fields[name] = k.fields
	}
	return fields
}

// LayerName returns the name of layer i. The default name is the layer's kind followed by i+1.
func (s Spec) LayerName(i int) string {
	return cmp.Or(s.Layers[i].Name, fmt.Sprintf("%s%d", s.Layers[i].Kind, i+1))
}

// CheckLayer returns an error if layer i has an invalid or duplicate name, or has a setting that
// its kind does not accept. `fields` lists the settings specific to that kind, separated by spaces.
func (s Spec) CheckLayer(i int, fields string) error {
	l, name := s.Layers[i], s.LayerName(i)
	taken := name == "input"
	for before := range i {
		taken = taken || s.LayerName(before) == name
	}
	if taken || !layerName.MatchString(name) {
		return errors.New("the layer name must be unique and consist of 1 to 40 characters from a-z, " +
			"0-9, dot, dash and underscore")
	}
	allowed := append(strings.Fields(fields), "name", "kind", "from")
	if _, ok := kinds[l.Kind]; ok {
		// Accept the "frozen" setting for every known kind of layer. Compile rejects it later if
		// the layer has no parameters.
		allowed = append(allowed, "frozen")
	}
	if i == len(s.Layers)-1 {
		allowed = append(allowed, "repeats")
	}
	v := reflect.ValueOf(l)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Tag.Get("yaml"); !v.Field(i).IsZero() &&
			!slices.Contains(allowed, name) {
			return setting.At(name, fmt.Errorf("a %s layer has no setting %s; besides name and from, it "+
				"accepts %s",
				l.Kind, name, strings.ReplaceAll(cmp.Or(fields, "nothing"), " ", ", ")))
		}
	}
	return nil
}

// Repeats reports whether the last layer sets LayerSpec.Repeats.
func (s Spec) Repeats() bool { return len(s.Layers) > 0 && s.Layers[len(s.Layers)-1].Repeats }

// CheckOutline validates the parts of a spec that are common to all model families: the input shape
// and the number of layers.
func (s Spec) CheckOutline() error {
	if err := checkShape(s.Input); err != nil {
		return specError("input", "input: %w", err)
	}
	if len(s.Layers) < 1 || len(s.Layers) > maxLayers {
		return specError("layers", "the number of layers is %d; expected 1 to %d",
			len(s.Layers), maxLayers)
	}
	return nil
}

// NewLoss returns the architecture's loss for outputs of the given shape.
func (s Spec) NewLoss(output []int) (losses.Loss, error) {
	l, err := losses.New(s.Loss, output)
	if err != nil {
		return nil, specError("loss", "loss: %w", err)
	}
	return l, nil
}

// sortedNames returns the sorted keys of table, omitting the empty string.
func sortedNames[V any](table map[string]V) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(table)), func(s string) bool { return s == "" })
}

// CheckRange returns an error for the named setting unless low <= value <= top.
func CheckRange(field string, value, low, top int) error {
	if value < low || value > top {
		return setting.Errorf(field, " is %d; expected %d to %d", value, low, top)
	}
	return nil
}

// checkShape returns an error if a shape is empty or holds too many values.
func checkShape(shape []int) error {
	if len(shape) < 1 || len(shape) > 3 {
		return fmt.Errorf("the shape has %d axes; expected 1 to 3", len(shape))
	}
	n := int64(1)
	for _, d := range shape {
		if d < 1 || d > MaxWidth || n*int64(d) > maxExample {
			return fmt.Errorf("the shape is %v; expected axes of length 1 to 2^17 and at most 2^24 values "+
				"in total", shape)
		}
		n *= int64(d)
	}
	return nil
}

// Output returns the layer's output shape for the given input shapes. The caller must pass one
// shape for each of the layer's inputs, and l.Kind must be valid.
func (l LayerSpec) Output(in [][]int) ([]int, error) {
	built, err := kinds[l.Kind].build(l, in)
	if err != nil {
		return nil, err
	}
	return built.output(), nil
}

// Unfrozen returns a copy of the architecture in which no layer is frozen. The parameter layout is
// unchanged.
func (s Spec) Unfrozen() Spec {
	s.Layers = slices.Clone(s.Layers)
	for i := range s.Layers {
		s.Layers[i].Frozen = false
	}
	return s
}
