package central

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/recommend"
)

// Architecture is trees, a built-in network, or a network in a file.
type Architecture struct {
	Name string // for a file: its path
	// ReadSpec reads the file, and may be called repeatedly. It is nil for other architectures.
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
			fmt.Errorf("%s reads %v, and an example of %s is %v", a.Name, spec.Input, d.name,
				train.Input),
			"correct input in the architecture's file")
	}
	if want := max(train.Targets, 1) * train.Classes; network.Outputs() != want ||
		network.Targets() != train.Targets {
		err := fmt.Errorf("%s has %d outputs for %d targets an example; %s has %d targets, "+
			"each of %d classes", a.Name, network.Outputs(), network.Targets(), d.name,
			train.Targets, train.Classes)
		return nil, usererr.WithHint(err, fmt.Sprintf("the last layer needs %d outputs", want))
	}
	if d.ranker != nil {
		err = d.ranker.Compile(spec, network)
	}
	if errors.Is(err, recommend.ErrNotAll) {
		err = usererr.WithHint(err, "use an embedding of columns 1, 2, … and a factorisation")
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
	case a.Name == "text" && vectors.NeedsEncoder(d.Schema): // a linear layer on the vectors
		linear := model.Architecture{Name: model.WideDeepName, Hidden: []int{}}
		return linear.For(d.Schema).Spec(d.Train.Input, d.Train.Classes)
	case d.hasIDs && !readsIDs(a.Name):
		return model.Spec{}, usererr.Usage(
			fmt.Sprintf("--model %s cannot learn from ids, and %s has only ids", a.Name, d.name),
			d.architectureHint())
	case !d.hasIDs && readsIDs(a.Name):
		return model.Spec{}, usererr.Usage(
			fmt.Sprintf("--model %s needs ids, and %s has none", a.Name, d.name),
			"give a name such as mlp, or a .yaml file")
	case d.hasIDs && !slices.Contains(d.architectures, a.Name):
		return model.Spec{}, usererr.Usage(
			fmt.Sprintf("--model %s does not fit the ids of %s", a.Name, d.name),
			d.architectureHint())
	}
	spec, err := model.Named(a.Name, d.Train.Input, d.Train.Classes, d.tables...)
	if loss := (model.Architecture{}).For(d.Schema).Loss; loss != "" {
		spec.Loss = loss
	}
	if a.Name == "recommend-lstm" && err == nil {
		// predicts one next product; the default loss is for several independent labels
		spec.Loss = "softmax"
	}
	return spec, err
}

// architectureHint is a hint that names the architectures for these ids.
func (d *Dataset) architectureHint() string {
	return strings.Join(append([]string{"give a .yaml file with an embedding"}, d.architectures...),
		", or ")
}

// readsIDs reports whether a named architecture starts with an embedding.
func readsIDs(name string) bool {
	return slices.Contains([]string{"rnn", "lstm", "text", "next-item", "recommend-mlp",
		"recommend-lstm", "matrix-factorisation"}, name)
}
