package model

import (
	"errors"
	"fmt"

	"choir.example/internal/setting"
	"choir.example/model/internal/data"
)

// Architecture names a well-known architecture or lists layers, as job and experiment files do.
// Unlike a Spec it does not contain the shape of the examples, which follows from the data.
type Architecture struct {
	Name string `json:"name,omitempty" yaml:"name"` // one of Architectures
	// widths of the hidden layers of mlp; nil for 200 and 200; an empty list for no hidden layers
	Hidden []int       `json:"hidden,omitzero" yaml:"hidden"`
	Layers []LayerSpec `json:"layers,omitempty" yaml:"layers"` // in place of a name
	// loss of the layers, or a loss in place of the named architecture's usual one
	Loss string `json:"loss,omitempty" yaml:"loss"`

	// Of the architecture external: the safetensors file that training starts from, and patterns such
	// as head.* for tensors that each node trains for itself, and that nobody trains or sends.
	Model    string   `json:"model,omitempty" yaml:"model"`
	Personal []string `json:"personal,omitempty" yaml:"personal"`
	Frozen   []string `json:"frozen,omitempty" yaml:"frozen"`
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

// UsualFor returns the architecture for rows of a schema whose job names none: text for a text
// column, next-item for a history, cnn for images, otherwise a small perceptron.
func UsualFor(s *data.Schema) Architecture {
	if s.Image != nil {
		return Architecture{Name: "cnn"}
	}
	if i, _ := s.IDColumn(); i >= 0 && len(s.Tables()) == 1 {
		switch s.Columns[i].Kind {
		case data.Text:
			return Architecture{Name: "text"}
		case data.Sequence:
			return Architecture{Name: "next-item"}
		}
	}
	return Architecture{Name: "mlp", Hidden: []int{32}}
}

// For returns the architecture with the loss that suits a schema's label, unless it names one.
func (a Architecture) For(s *data.Schema) Architecture {
	if a.Loss == "" && s != nil && s.LabelColumn().Kind == data.Numeric {
		a.Loss = "squared"
	}
	return a
}

// CheckColumns returns an error if a named architecture cannot read the schema's columns. It names the
// column, and what would do.
func (a Architecture) CheckColumns(s *data.Schema) error {
	named, ok := architectures[a.Name]
	if !ok || named.reads(s) {
		return nil // Spec reports an unknown name, and CheckColumns of a Network what layers cannot read
	}
	ids, plain := s.IDColumn()
	unread := max(ids, 0)
	if len(named.ids) > 0 && plain >= 0 {
		unread = plain
	}
	return setting.Errorf("architecture.name", " is %s, which does not read column %s of kind %s; %s",
		a.Name, s.Columns[unread].Name, s.Columns[unread].Kind, readerOf(s))
}

// reads reports whether the architecture reads all columns: only plain ones, or as many of ids and
// texts as it has tables.
func (a architecture) reads(s *data.Schema) bool {
	ids, plain := s.IDColumn()
	if len(a.ids) == 0 {
		return ids < 0
	}
	return plain < 0 && len(a.ids) == len(s.Tables())
}

// readerOf says which architecture reads a schema's columns, or what to leave out.
func readerOf(s *data.Schema) string {
	ids, _ := s.IDColumn()
	for _, name := range []string{"mlp", "next-item", "text", "recommend-mlp"} {
		if name == "next-item" && s.Columns[max(ids, 0)].Kind != data.Sequence {
			continue // it reads a history
		}
		if architectures[name].reads(s) {
			return "want " + name
		}
	}
	return "none reads all of them: keep the plain columns, or one of ids or texts, and list the others in the schema's ignore"
}

// Spec returns the architecture for examples of the input's shape, with a number of outputs. For
// ids see Named.
func (a Architecture) Spec(input []int, outputs int, ids ...int) (Spec, error) {
	spec := Spec{Input: input, Layers: a.Layers}
	switch {
	case a.Name == ExternalName:
		return spec, setting.Errorf("architecture.name",
			" is external, which only jobs and experiments train")
	case a.Model != "" || a.Personal != nil || a.Frozen != nil:
		return spec, setting.Errorf("architecture", ": model, personal and frozen are for name: external")
	case a.Name != "" && a.Layers != nil:
		return spec, setting.At("architecture.name",
			errors.New("architecture: both a name and layers, want one"))
	case a.Hidden != nil && a.Name != "mlp" && (a.Name == "" || architectures[a.Name].build != nil):
		return spec, setting.Errorf("architecture.hidden", " is for mlp, not for %q", a.Name)
	case a.Name == "" && a.Layers == nil:
		return spec, setting.Errorf("architecture", ": want a name or layers")
	}
	if _, ok := windowOf(a.Loss); ok {
		outputs = WindowOutputs
	}
	if a.Hidden != nil && a.Name == "mlp" { // Named rejects unknown names below
		spec.Layers, spec.Loss = hiddenLayers(len(input) > 1, a.Hidden, outputs)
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
	return spec, nil
}

// hiddenLayers returns the layers of a perceptron, with the names that MLP gives them.
func hiddenLayers(flatten bool, hidden []int, outputs int) (layers []LayerSpec, loss string) {
	if flatten {
		layers = append(layers, LayerSpec{Kind: "flatten"})
	}
	for i, h := range hidden {
		layers = append(layers,
			LayerSpec{Name: fmt.Sprintf("layers.%d", i), Kind: "dense", Units: h, Activation: "relu"})
	}
	layers = append(layers,
		LayerSpec{Name: fmt.Sprintf("layers.%d", len(hidden)), Kind: "dense", Units: outputs})
	if outputs == 1 {
		return layers, "logistic"
	}
	return layers, "softmax"
}
