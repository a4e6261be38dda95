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

// Architecture describes a model as job and experiment files do: by the name of a built-in
// architecture, or as a list of layers. Unlike a Spec, it does not include the input shape, which
// is derived from the data.
type Architecture struct {
	// one of Architectures; "trees" for gradient-boosted trees (docs/reference/trees.md); or
	// "external" for a model that your own trainer program trains (docs/how-to/trainer.md)
	Name string `json:"name,omitempty" yaml:"name"`
	// widths of the hidden layers of mlp and wide-deep; an empty list means no hidden layers;
	// default: [200, 200] for mlp, [64] for wide-deep
	Hidden []int `json:"hidden,omitzero" yaml:"hidden"`
	// layers of a custom network; use instead of name
	Layers []LayerSpec `json:"layers,omitempty" yaml:"layers"`
	// one of Losses; default: the loss of the named architecture
	Loss string `json:"loss,omitempty" yaml:"loss"`

	// for trees: maximum number of trees; each round adds one tree, and rounds after the maximum
	// refit the leaves; default 1000
	Trees int `json:"trees,omitempty" yaml:"trees"`
	// for trees: depth of each tree, 1 to 8; default 6, or 3 for totals
	Depth int `json:"depth,omitempty" yaml:"depth"`
	// for trees: number of candidate thresholds per numeric column in each round, 2 to 255; default
	// 32
	Bins int `json:"bins,omitempty" yaml:"bins"`
	// for trees: learning rate, at most 1; default 0.12
	Rate float64 `json:"rate,omitempty" yaml:"rate"`
	// for trees: minimum number of rows in a leaf; default 1, or 20 with secure aggregation
	LeafRows int `json:"leaf_rows,omitempty" yaml:"leaf_rows"`

	// for external: the safetensors file that training starts from
	Model string `json:"model,omitempty" yaml:"model"`
	// for external: name patterns, such as head.*, of tensors that each node trains only for itself
	Personal []string `json:"personal,omitempty" yaml:"personal"`
	// name patterns, such as features.*, of the layers that are neither trained nor sent; for an
	// external model, the patterns match tensors. If the job starts from a release, this list
	// replaces the release's list, so [] unfreezes all layers
	Frozen []string `json:"frozen,omitempty" yaml:"frozen"`

	schema *schemas.Schema // input schema for wide-deep; set by Architecture.For
}

// WideDeepName is the name of the architecture that combines numeric, category, id, text and
// sequence columns. Its layers are derived from the schema passed to Architecture.For.
const WideDeepName = catalogue.WideDeep

// DefaultOptimiser returns the recommended optimiser and learning rate for the architecture. It
// returns "" and 0 if any optimiser works. Text models need Adam: they average many embeddings, so
// each embedding's gradient is too small for plain SGD.
func (a Architecture) DefaultOptimiser() (kind string, rate float64) {
	if a.Name == "text" || a.Name == "next-item" {
		return "adam", .01
	}
	return "", 0
}

// DefaultArchitecture returns the architecture for a job file that sets "local" or "strategy" but
// not "architecture". (A job file that sets none of the three gets the model described in
// docs/reference/defaults.md.) The choice depends on the schema:
//
//   - "text" for a text column
//   - "next-item" for a sequence column
//   - "cnn" for small images
//   - "strided" for an image column
//   - otherwise a small multilayer perceptron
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

// For returns the architecture adapted to a schema. If no loss is set, it picks one that suits the
// label. For the "trees" architecture, it also builds the tree layer. For "wide-deep", it stores
// the schema, from which the layers are derived.
func (a Architecture) For(s *schemas.Schema) Architecture {
	if a = a.withTrees(s); a.Name == WideDeepName {
		a.schema = s
	}
	if a.Loss == "" && s != nil && s.LabelColumn().Kind == schemas.Numeric {
		a.Loss = "squared"
	}
	return a
}

// CheckColumns returns an error if a named architecture cannot read the schema's columns. The error
// names the column and suggests an alternative.
func (a Architecture) CheckColumns(s *schemas.Schema) error {
	return catalogue.CheckNamed(a.Name, s)
}

// Spec returns the network specification for the given input shape and number of outputs. If the
// architecture takes ids as input, `ids` gives the number of distinct ids of each kind, such as the
// number of users and the number of items. See [Named].
func (a Architecture) Spec(input []int, outputs int, ids ...int) (Spec, error) {
	spec := Spec{Input: input, Layers: a.Layers}
	switch {
	case a.Model != "" || a.Personal != nil:
		return spec, setting.Errorf("architecture",
			": the keys \"model\" and \"personal\" are valid only with name: external (an external model "+
				"can be trained only in a job or an experiment)")
	case a.Name != "" && a.Layers != nil:
		return spec, setting.At("architecture.name",
			errors.New("architecture: both name and layers are set; set only one of them"))
	case a.checkTrees() != nil:
		return spec, a.checkTrees()
	case a.Hidden != nil && a.Name != "mlp" && a.Name != WideDeepName &&
		(a.Name == "" || slices.Contains(Architectures(), a.Name)):
		return spec, setting.Errorf("architecture.hidden",
			" applies only to mlp and wide-deep, not to %q",
			a.Name)
	case a.Name == "" && a.Layers == nil && a.Frozen != nil:
		return spec, setting.Errorf("architecture.frozen",
			" is set, but the architecture has no layers to freeze; set architecture.name or "+
				"architecture.layers, or use start to continue from a release")
	case a.Name == "" && a.Layers == nil:
		return spec, setting.Errorf("architecture", ": set either name or layers")
	}
	if losses.IsWindow(a.Loss) {
		outputs = WindowOutputs
	}
	// Build an "mlp" with custom hidden layers directly. Unknown architecture names are rejected
	// below, by the function `Named`.
	if a.Hidden != nil && a.Name == "mlp" {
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
			": the network has %d outputs; expected %d, one for each class", got, outputs)
	}
	return a.freeze(spec, network)
}

// freeze marks the layers of spec that match the patterns in a.Frozen as frozen.
func (a Architecture) freeze(spec Spec, compiled *Network) (Spec, error) {
	switch net := compiled.compiled.Net; {
	case len(a.Frozen) == 0:
	case net == nil:
		return spec, setting.Errorf("architecture.frozen",
			" applies only to the layers of a neural network, not to %s; remove it",
			compiled.compiled.Part.Name)
	default:
		layers, err := net.Freeze(a.Frozen)
		if err != nil {
			return spec, setting.Errorf("architecture.frozen", " %w", err)
		}
		// Freeze returns only the neural network's layers. A recommender may end with an extra
		// layer of item co-occurrence counts, which must be kept.
		spec.Layers = append(layers, spec.Layers[len(layers):]...)
	}
	return spec, nil
}
