package central

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/recommend"
)

// Architecture selects the model to train: gradient-boosted trees, a built-in network, or a network
// defined in a file.
type Architecture struct {
	Name string // built-in name, or the path of the file
	// ReadSpec reads the network from its file and may be called repeatedly. It is nil for built-in
	// architectures.
	ReadSpec func() (model.Spec, error)
}

// compileNetwork compiles an architecture, and checks that it fits the data.
func compileNetwork(a Architecture, d *Dataset) (*evaluator, error) {
	spec, err := a.spec(d)
	if err != nil {
		return nil, err
	}
	network, err := spec.Compile()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.Name, err)
	}
	train := &d.Train
	if !slices.Equal(spec.Input, train.Input) {
		return nil, usererr.WithHint(
			fmt.Errorf("%s expects input of shape %v, but the examples of %s have shape %v",
				a.Name, spec.Input, d.name,
				train.Input),
			"correct the input setting in the architecture file")
	}
	if want := max(train.Targets, 1) * train.Classes; network.Outputs() != want ||
		network.Targets() != train.Targets {
		err := fmt.Errorf("%s has %s for %s per example, but the data set %s needs %s with %s each",
			a.Name,
			format.Count(network.Outputs(), "output"), format.Count(network.Targets(), "target"),
			d.name, format.Count(train.Targets, "target"), format.Count(train.Classes, "output"))
		return nil, usererr.WithHint(err, "give the last layer "+format.Count(want, "output"))
	}
	if d.ranker != nil {
		err = d.ranker.Compile(spec, network)
	}
	if errors.Is(err, recommend.ErrNotAll) {
		err = usererr.WithHint(err, "use an embedding of columns 1, 2, … followed by a "+
			"factorisation layer")
	}
	return &evaluator{d, network, spec.Loss}, err
}

// spec returns the architecture's layers for a data set.
func (a Architecture) spec(d *Dataset) (model.Spec, error) {
	if a.ReadSpec != nil {
		return a.ReadSpec()
	}
	switch {
	case a.Name == model.WideDeepName && d.Schema != nil:
		wideDeep := model.Architecture{Name: a.Name}
		return wideDeep.For(d.Schema).Spec(d.Train.Input, d.Train.Classes)
	// The text is already embedded by a pretrained encoder, so the "text" architecture is just a
	// linear layer on that embedding.
	case a.Name == "text" && vectors.NeedsEncoder(d.Schema):
		linear := model.Architecture{Name: model.WideDeepName, Hidden: []int{}}
		return linear.For(d.Schema).Spec(d.Train.Input, d.Train.Classes)
	case d.hasIDs && !readsIDs(a.Name):
		return model.Spec{}, usererr.Usage(
			fmt.Sprintf("--model %s cannot train on ids, and %s contains only ids", a.Name, d.name),
			d.architectureHint())
	case !d.hasIDs && readsIDs(a.Name):
		return model.Spec{}, usererr.Usage(
			fmt.Sprintf("--model %s needs ids as input, but %s contains none", a.Name, d.name),
			"use an architecture such as mlp, or a .yaml file")
	case d.hasIDs && !slices.Contains(d.architectures, a.Name):
		return model.Spec{}, usererr.Usage(
			fmt.Sprintf("--model %s does not support the kind of ids that %s contains", a.Name, d.name),
			d.architectureHint())
	}
	spec, err := model.Named(a.Name, d.Train.Input, d.Train.Classes, d.tables...)
	if loss := (model.Architecture{}).For(d.Schema).Loss; loss != "" {
		spec.Loss = loss
	}
	if a.Name == "recommend-lstm" && err == nil {
		// This architecture's default loss function is for multi-label targets. Here each example
		// has only one label (the next product), so use softmax instead.
		spec.Loss = "softmax"
	}
	return spec, err
}

// architectureHint returns a hint for a data set whose inputs are ids, such as product ids. The
// hint lists the architectures that accept such inputs.
func (d *Dataset) architectureHint() string {
	return strings.Join(append([]string{"use a .yaml file with an " +
		"embedding layer"}, d.architectures...),
		", or ")
}

// readsIDs reports whether a named architecture starts with an embedding.
func readsIDs(name string) bool {
	return slices.Contains([]string{"rnn", "lstm", "text", "next-item", "recommend-mlp",
		"recommend-lstm", "matrix-factorisation"}, name)
}
