package fedavg

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/protocol/device"
	"choir.example/model"
)

// Settings describes an algorithm. Its fields correspond to the sections of job and experiment
// files. A field with the zero value uses its default.
type Settings struct {
	// model architecture; default: one that suits the schema
	Architecture model.Architecture `json:"architecture" yaml:"architecture"`
	// encoding of numeric features: standard (one standardised input), piecewise (piecewise linear
	// between quantiles), raw (the value itself), or for trees tail-bins or bins; see
	// docs/reference/schema.md
	Inputs string        `json:"inputs,omitempty" yaml:"inputs"`
	Local  LocalSettings `json:"local" yaml:"local"` // local training on each node
	// federated learning strategy; see docs/reference/strategies.md
	Strategy StrategySettings `json:"strategy" yaml:"strategy"`
	// an aggregation rule that tolerates Byzantine nodes; see docs/reference/strategies.md#robust-rules
	Robust      RobustSettings `json:"robust" yaml:"robust"`
	Compression Compression    `json:"compression" yaml:"compression"` // quantisation of updates
	// clipping and differential privacy; see docs/explanation/differential-privacy.md
	Privacy Privacy `json:"privacy" yaml:"privacy"`
	// set to "devices" for many nodes that each hold one person's rows and are online only briefly;
	// see docs/how-to/devices.md
	Population string `json:"population,omitempty" yaml:"population"`
	model.Head
	// named strings, numbers and booleans that are passed to the trainers of an external model; see
	// docs/how-to/trainer.md
	ForTrainer map[string]any `json:"settings,omitempty" yaml:"settings"`
	// TrainerCode names the code that trains an external model. It comes from the initial model.
	TrainerCode trainercode.Spec `json:"trainer_code,omitzero" yaml:"-"`
	// Running lists the ranges of parameters that hold running statistics, as in batch
	// normalisation. These parameters are simply averaged, whatever the strategy and the
	// quantisation grid. FitTo sets this field.
	Running []model.Range `json:"running,omitempty" yaml:"-"`
	// BoundedCounts limits what one device adds to a round of counts or tree histograms, and makes
	// the server reject larger updates. It applies only to devices without masks. New jobs and
	// experiments set it.
	BoundedCounts bool `json:"bounded_counts,omitempty" yaml:"-"`
}

// IsImported reports whether the settings describe a network that was imported from another
// framework. It assumes so if the network reads raw inputs, or starts with a frozen layer that
// scales inputs in [0, 1] to pixel values.
func (s *Settings) IsImported() bool {
	layers := s.Architecture.Layers
	return len(layers) > 0 && (s.Inputs == schemas.InputsRaw || IsFrozenScale(layers[0]))
}

// IsFrozenScale reports whether a layer scales its inputs by fixed factors.
func IsFrozenScale(l model.LayerSpec) bool { return l.Frozen && l.Kind == "scale" }

// LocalSettings configures local training on a node.
type LocalSettings struct {
	// number of passes over the node's examples in each round; default: 1
	Epochs int `json:"epochs,omitempty" yaml:"epochs" usual:"1"`
	// exact number of training steps in each round, instead of epochs; the examples are reshuffled
	// for each pass
	Steps int `json:"steps,omitempty" yaml:"steps" usual:"set by epochs"`
	// number of examples per training step; default: 32
	Batch int `json:"batch,omitempty" yaml:"batch" usual:"32"`
	// learning rate; if unset, some architectures choose their own optimiser and rate (text models
	// use adam with a rate of 0.01), and DP-SGD derives the rate from the clip norm and the noise
	LearningRate float64         `json:"learning_rate,omitempty" yaml:"learning_rate" usual:"0.1"`
	Optimiser    model.Optimiser `json:"optimiser" yaml:"optimiser"` // local optimiser
	// factor in (0, 1] by which the learning rate is multiplied after each round; each run of a
	// recurring job starts at the full rate
	RoundDecay float64 `json:"round_decay,omitempty" yaml:"round_decay" usual:"1"`
	// learning rate schedule within a round
	Schedule model.Schedule `json:"schedule" yaml:"schedule"`
	// maximum L2 norm of a batch's gradient; 0 disables clipping
	Clip float64 `json:"clip,omitempty" yaml:"clip"`
	// train as if the node's classes were equally frequent, which helps under label skew
	LogitAdjustment bool `json:"logit_adjustment,omitempty" yaml:"logit_adjustment"`
	// number of extra items or classes that each training step samples as negative examples,
	// besides those in its batch; 0 uses all items or classes
	Negatives int `json:"negatives,omitempty" yaml:"negatives"`
}

// WithDefaults returns s with unset fields set to their defaults.
func (s LocalSettings) WithDefaults() LocalSettings {
	if s.Steps == 0 {
		s.Epochs = cmp.Or(s.Epochs, 1)
	}
	s.Batch, s.LearningRate = cmp.Or(s.Batch, 32), cmp.Or(s.LearningRate, 0.1)
	return s
}

// WithDefaultsFor fills in the architecture's default optimiser and learning rate. It changes
// nothing if s sets a learning rate or a different optimiser. It also leaves the optimiser unset if
// the strategy needs plain SGD on the nodes.
func (s LocalSettings) WithDefaultsFor(a model.Architecture, strategy string) LocalSettings {
	kind, rate := a.DefaultOptimiser()
	plain := slices.Contains([]string{"fedsgd", "fednova", "scaffold"}, strategy)
	if s.LearningRate == 0 && (s.Optimiser.Kind == kind || s.Optimiser.Kind == "" && !plain) {
		s.Optimiser.Kind, s.LearningRate = kind, rate
	}
	return s
}

// check returns an error that names the first value that is out of range. A value of 0 selects the
// default and is valid.
func (s LocalSettings) check() error {
	switch s = s.WithDefaults(); {
	case s.Steps != 0 && s.Epochs != 0:
		return setting.Errorf("steps", " cannot be combined with epochs; remove one of them")
	case !(s.RoundDecay >= 0 && s.RoundDecay <= 1):
		return setting.Errorf("round_decay", " is %v; expected a value above 0 and at most 1",
			s.RoundDecay)
	case s.Epochs < 0:
		return setting.Errorf("epochs", " is %d; expected at least 1", s.Epochs)
	case !(s.LearningRate > 0) || math.IsInf(s.LearningRate, 0):
		return setting.Errorf("learning_rate", " is %v; expected a finite number above 0", s.LearningRate)
	case !(s.Clip >= 0) || math.IsInf(s.Clip, 0):
		return setting.Errorf("clip", " is %v; expected a finite norm above 0, or 0 for no clipping",
			s.Clip)
	}
	return nil
}

// Algorithm validates the settings and builds the algorithm for the given input shape and number of
// outputs. If the model reads id columns, `ids` gives the number of distinct values in each (see
// model.Named). Errors refer to settings by their YAML keys.
func (s *Settings) Algorithm(input []int, outputs int, ids ...int) (*Algorithm, error) {
	spec, err := s.Head.Spec(s.Architecture, input, outputs, ids...)
	if err != nil {
		return nil, err
	}
	if err := s.TrainerCode.Files.Check(); err != nil {
		return nil, err
	}
	if err := setting.CheckFreeform("settings", s.ForTrainer); err != nil {
		return nil, err
	}
	if s.Population != "" && s.Population != device.Population {
		return nil, setting.Errorf("population", " is %.40q; expected devices, or omit it", s.Population)
	}
	local := s.Local.WithDefaults()
	a := &Algorithm{
		Batch: local.Batch, Stochastic: s.Compression.Rounding == "stochastic",
		Adaptive:  s.Compression.Codec == CodecAdaptive,
		WeightCap: MaxWeight, Sparse: s.Compression.Sparse, runningStats: s.Running,
		explicit: explicitSettings{s.Strategy.Name, s.Robust.Rule, s.Local.Epochs != 0,
			s.Local.Batch != 0,
			s.Local != LocalSettings{}, s.Compression.setsFixedGrid(),
			len(s.ForTrainer) > 0},
		head: s.Head, devices: s.Population == device.Population, roundDecay: local.RoundDecay,
		Local: model.TrainConfig{
			Epochs: cmp.Or(local.Epochs, 1), Rate: local.LearningRate, Optimiser: local.Optimiser,
			Schedule: local.Schedule, Clip: local.Clip, LogitAdjustment: local.LogitAdjustment,
			Negatives: local.Negatives, Steps: local.Steps,
		},
	}
	if a.Network, err = spec.Compile(); err != nil {
		return nil, setting.In("architecture", err)
	}
	a.ownModel = family.Part(a.Network.Family()).Has(capability.Trainer) || s.IsImported()
	// A job that sets a grid asks for its clamping and rounding.
	a.OneGrid = s.Compression.WithDefaults() != Compression{Codec: s.Compression.Codec}.WithDefaults()
	a.Sparse = a.Sparse || family.Part(a.Network.Family()).Sparse &&
		mechanism.MasksOf(s.Privacy).Part().Has(capability.OwnLengths)
	a.boundedCounts = s.BoundedCounts && a.devices && !mechanism.MasksOf(s.Privacy).On
	if a.Grid, err = s.Compression.grid(); err != nil {
		return nil, err
	}
	if a.Coarse, err = s.Compression.usesCoarseHistograms(a.Network); err != nil {
		return nil, err
	}
	if a.Strategy, err = s.Strategy.Strategy(); err != nil {
		return nil, err
	}
	if err := s.applyPrivacy(a); err != nil {
		return nil, err
	}
	if a.usesAdaptiveSteps() && s.Compression.Range == 0 {
		a.Grid = gridAt(intcodec.FirstStep)
	}
	if a.Rule, err = s.Robust.rule(a.Grid.Step()); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.Local.check(), setting.At("batch", a.Network.CheckBatch(a.Batch)),
		a.Local.Validate()); err != nil {
		return nil, setting.In("local", err)
	}
	return a, a.Check()
}
