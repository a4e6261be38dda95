package model

import (
	"errors"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model/internal/catalogue"
	"choir.example/model/internal/losses"
	"choir.example/model/internal/nn"
)

// Architecture names a well-known architecture or lists layers, as job and experiment files do.
// Unlike a Spec it does not contain the shape of the examples, which follows from the data.
type Architecture struct {
	// one of Architectures; or trees (docs/reference/trees.md); or external, for a model that a
	// trainer trains (docs/how-to/trainer.md)
	Name string `json:"name,omitempty" yaml:"name"`
	// widths of the hidden layers of mlp and wide-deep; an empty list means none; default: [200, 200]
	// for mlp, [64] for wide-deep
	Hidden []int `json:"hidden,omitzero" yaml:"hidden"`
	// the layers of a network of your own, in place of a name
	Layers []LayerSpec `json:"layers,omitempty" yaml:"layers"`
	// one of Losses; default: that of the named architecture
	Loss string `json:"loss,omitempty" yaml:"loss"`

	// for trees: their largest number, one a round; further rounds fit their leaves again; default 1000
	Trees int `json:"trees,omitempty" yaml:"trees"`
	// for trees: levels of a tree, 1 to 8; default 6
	Depth int `json:"depth,omitempty" yaml:"depth"`
	// for trees: thresholds of a number that a round compares, 2 to 255; default 32
	Bins int `json:"bins,omitempty" yaml:"bins"`
	// for trees: learning rate, at most 1; default 0.12
	Rate float64 `json:"rate,omitempty" yaml:"rate"`
	// for trees: the fewest rows in a leaf; default 1, and 20 if updates are masked
	LeafRows int `json:"leaf_rows,omitempty" yaml:"leaf_rows"`

	// for external: the safetensors file that training starts from
	Model string `json:"model,omitempty" yaml:"model"`
	// for external: patterns, such as head.*, of tensors that each node trains for itself
	Personal []string `json:"personal,omitempty" yaml:"personal"`
	// patterns, such as features.*, of layers that nobody trains or sends; for external, of tensors.
	// With start they replace the release's, so [] trains all again
	Frozen []string `json:"frozen,omitempty" yaml:"frozen"`

	schema *schemas.Schema // that wide-deep reads, see For
}

// WideDeepName names the architecture that reads numbers, categories, ids, texts and sequences
// together. Its layers follow from the schema that Architecture.For gets.
const WideDeepName = catalogue.WideDeep

// Protocol returns the oldest protocol version whose nodes know a network's name and layers.
func (a Architecture) Protocol() uint32 {
	return max(catalogue.Protocol(a.Name, a.Layers),
		catalogue.Protocol("", []LayerSpec{{Frozen: len(a.Frozen) > 0}}))
}

// UsualOptimiser returns the optimiser that suits the architecture, with its learning rate, or ""
// and 0 if any does. Text models average many embeddings. Each of them gets a small part of the
// gradient, so plain SGD hardly moves them.
func (a Architecture) UsualOptimiser() (kind string, rate float64) {
	if a.Name == "text" || a.Name == "next-item" {
		return "adam", .01
	}
	return "", 0
}

// DefaultArchitecture returns the architecture for a job that names local or strategy, but no
// architecture: text for a text column, next-item for a history, cnn for small images, strided for
// an image column, otherwise a small perceptron. A job that names none of the three gets the model
// of docs/reference/defaults.md.
func DefaultArchitecture(s *schemas.Schema) Architecture {
	if slices.ContainsFunc(s.Columns, func(c schemas.Column) bool { return c.Kind == schemas.Image }) {
		return Architecture{Name: catalogue.Strided}
	}
	if s.Image != nil {
		return Architecture{Name: "cnn"}
	}
	if i, _ := s.IDColumn(); i >= 0 && len(s.Tables()) == 1 {
		switch s.Columns[i].Kind {
		case schemas.Text:
			return Architecture{Name: "text"}
		case schemas.Sequence:
			return Architecture{Name: "next-item"}
		}
	}
	return Architecture{Name: "mlp", Hidden: []int{32}}
}

// For returns the architecture with the loss that suits a schema's label, unless it names one.
// Trees get their layer, and wide-deep its columns.
func (a Architecture) For(s *schemas.Schema) Architecture {
	if a = a.withTrees(s); a.Name == WideDeepName {
		a.schema = s
	}
	if a.Loss == "" && s != nil && s.LabelColumn().Kind == schemas.Numeric {
		a.Loss = "squared"
	}
	return a
}

// CheckColumns returns an error if a named architecture cannot read the schema's columns. It names
// the column, and what would do.
func (a Architecture) CheckColumns(s *schemas.Schema) error {
	return catalogue.CheckNamed(a.Name, s)
}

// Spec returns the architecture for examples of the input's shape, with a number of outputs. For
// ids see Named.
func (a Architecture) Spec(input []int, outputs int, ids ...int) (Spec, error) {
	spec := Spec{Input: input, Layers: a.Layers}
	switch {
	case a.Model != "" || a.Personal != nil:
		return spec, setting.Errorf("architecture",
			": model and personal are for name: external, which only jobs and experiments train")
	case a.Name != "" && a.Layers != nil:
		return spec, setting.At("architecture.name",
			errors.New("architecture: both a name and layers, want one"))
	case a.checkTrees() != nil:
		return spec, a.checkTrees()
	case a.Hidden != nil && a.Name != "mlp" && a.Name != WideDeepName &&
		(a.Name == "" || slices.Contains(Architectures(), a.Name)):
		return spec, setting.Errorf("architecture.hidden", " is for mlp and wide-deep, not for %q",
			a.Name)
	case a.Name == "" && a.Layers == nil && a.Frozen != nil:
		return spec, setting.Errorf("architecture.frozen",
			" names layers, but there are none; name a release in start, or add a name or layers")
	case a.Name == "" && a.Layers == nil:
		return spec, setting.Errorf("architecture", ": want a name or layers")
	}
	if losses.IsWindow(a.Loss) {
		outputs = WindowOutputs
	}
	if a.Hidden != nil && a.Name == "mlp" { // Named rejects unknown names below
		spec.Layers, spec.Loss = nn.HiddenLayers(len(input) > 1, a.Hidden, outputs)
	} else if a.Name == WideDeepName && (a.schema != nil || a.Hidden != nil) {
		spec = Spec(catalogue.WideDeepFor(a.schema, input, a.Hidden, outputs))
	} else if a.Name != "" {
		var err error
		if spec, err = Named(a.Name, input, outputs, ids...); err != nil {
			return spec, setting.In("architecture", setting.At("name", err))
		}
	}
	if a.Loss != "" {
		spec.Loss = a.Loss
	}
	network, err := spec.Compile()
	if err != nil {
		return spec, setting.In("architecture", err)
	}
	if got := network.Outputs(); outputs > 0 && got%outputs != 0 {
		return spec, setting.Errorf("architecture",
			": %d outputs, want %d: one for each class", got, outputs)
	}
	return a.freeze(spec, network)
}

// freeze marks the layers of spec that the architecture's patterns name.
func (a Architecture) freeze(spec Spec, compiled *Network) (Spec, error) {
	switch net := compiled.compiled.Net; {
	case len(a.Frozen) == 0:
	case net == nil:
		return spec, setting.Errorf("architecture.frozen",
			" is for the layers of a neural network, not for %s; leave it out", compiled.compiled.Part.Name)
	default:
		layers, err := net.Freeze(a.Frozen)
		if err != nil {
			return spec, setting.Errorf("architecture.frozen", " %w", err)
		}
		spec.Layers = append(layers, spec.Layers[len(layers):]...) // counts may follow
	}
	return spec, nil
}
