package central

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/textencoder/vectors"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/recommend"
)

// Set has the examples to learn from and to measure with.
type Set struct {
	Train            data.Set
	Validation, Test recommend.Queries   // Test may be empty
	Schema           *schemas.Schema     // of rows; nil for all else
	Statistics       *schemas.Statistics // of rows: they standardise features
	Encoders         encoderloader.Files // that the schema names

	ids     bool     // inputs are ids, which need an embedding
	names   []string // architectures that fit these ids
	tables  []int    // number of ids of each kind
	loss    string   // the network's loss, which says what its outputs mean
	network *model.Network
	scorer  *recommend.Scorer
	redraw  func(epoch int) // draws new negatives; nil if there are none
}

// Network compiles the architecture and checks that it fits the data. Warnings go to talk.
func (s Source) Network(set *Set, talk io.Writer) (*model.Network, error) {
	spec, err := s.spec(set, talk)
	if err != nil {
		return nil, err
	}
	network, err := spec.Compile()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Model, err)
	}
	train := &set.Train
	if !slices.Equal(spec.Input, train.Input) {
		return nil, usererr.WithHint(fmt.Errorf("%s reads %v, and an example of %s is %v", s.Model,
			spec.Input, s.Data, train.Input), "correct input in the architecture's file")
	}
	if want := max(train.Targets, 1) * train.Classes; network.Outputs() != want ||
		network.Targets() != train.Targets {
		return nil, usererr.WithHint(fmt.Errorf("%s has %d outputs for %d targets an example; %s has %d targets, each of %d classes",
			s.Model, network.Outputs(), network.Targets(), s.Data, train.Targets, train.Classes),
			fmt.Sprintf("the last layer needs %d outputs", want))
	}
	set.loss, set.network = spec.Loss, network
	if set.scorer == nil {
		return network, nil
	}
	err = set.scorer.Compile(spec, network)
	if errors.Is(err, recommend.ErrNotAll) {
		err = usererr.WithHint(err, "use an embedding of columns 1, 2, … and a factorisation")
	}
	return network, err
}

// spec is the architecture that --model names.
func (s Source) spec(set *Set, talk io.Writer) (model.Spec, error) {
	if !modelfile.IsArchitecture(s.Model) {
		return modelfile.ArchitectureFlags{Spec: s.Model}.Read(talk)
	}
	switch {
	case s.Model == model.WideDeepName && set.Schema != nil:
		return model.Architecture{Name: s.Model}.For(set.Schema).Spec(set.Train.Input, set.Train.Classes)
	case s.Model == "text" && vectors.Needed(set.Schema): // a linear layer on the vectors
		linear := model.Architecture{Name: model.WideDeepName, Hidden: []int{}}
		return linear.For(set.Schema).Spec(set.Train.Input, set.Train.Classes)
	case set.ids && !readsIDs(s.Model):
		return model.Spec{},
			usererr.Usage(fmt.Sprintf("--model %s cannot learn from ids, and %s has only ids", s.Model,
				s.Data), set.architectureHint())
	case !set.ids && readsIDs(s.Model):
		return model.Spec{},
			usererr.Usage(fmt.Sprintf("--model %s needs ids, and %s has none", s.Model, s.Data),
				"give a name such as mlp, or a .yaml file")
	case set.ids && !slices.Contains(set.names, s.Model):
		return model.Spec{},
			usererr.Usage(fmt.Sprintf("--model %s does not fit the ids of %s", s.Model, s.Data),
				set.architectureHint())
	}
	spec, err := model.Named(s.Model, set.Train.Input, set.Train.Classes, set.tables...)
	if own := (model.Architecture{}).For(set.Schema).Loss; own != "" {
		spec.Loss = own
	}
	if s.Model == "recommend-lstm" && err == nil {
		// predicts one next product; the default loss is for several independent answers
		spec.Loss = "softmax"
	}
	return spec, err
}

// architectureHint is a hint that names the architectures for these ids.
func (s *Set) architectureHint() string {
	return strings.Join(append([]string{"give a .yaml file with an embedding"}, s.names...), ", or ")
}

// readsIDs reports whether a named architecture starts with an embedding.
func readsIDs(name string) bool {
	return slices.Contains([]string{"rnn", "lstm", "text", "next-item", "recommend-mlp",
		"recommend-lstm", "matrix-factorisation"}, name)
}
