package simulate

import (
	"choir.example/fedavg"
	"choir.example/internal/basket"
	"choir.example/internal/config/setting"
	"choir.example/internal/job"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// Experiment describes a federation to simulate: the data, how it is partitioned among nodes, and
// how the nodes train. Its fields correspond to the keys of an experiment file. A zero field
// selects the default. Keys that also exist in job files have the same meaning there.
type Experiment struct {
	Name string `json:"name" yaml:"name"`
	// Origin of the settings, such as a paper.
	Source string `json:"source,omitempty" yaml:"source"`

	Data      dataset.DataSettings `json:"data" yaml:"data"`
	Partition partition.Settings   `json:"partition" yaml:"partition"`
	Fleet     FleetSettings        `json:"fleet" yaml:"fleet"`
	// Set to "devices" for the defaults and rules of a device job, such as 20 nodes per round.
	Population string `json:"population,omitempty" yaml:"population"`

	Architecture model.Architecture      `json:"architecture" yaml:"architecture"`
	Inputs       string                  `json:"inputs,omitempty" yaml:"inputs"`
	Local        fedavg.LocalSettings    `json:"local" yaml:"local"`
	Strategy     fedavg.StrategySettings `json:"strategy" yaml:"strategy"`
	Robust       fedavg.RobustSettings   `json:"robust" yaml:"robust"`
	Compression  fedavg.Compression      `json:"compression" yaml:"compression"`
	Privacy      fedavg.Privacy          `json:"privacy" yaml:"privacy"`
	model.Head
	Trainer TrainerSettings `json:"trainer,omitzero" yaml:"trainer"`
	// Named strings, numbers and booleans that are passed to the trainer, as in a job.
	Settings map[string]any `json:"settings,omitempty" yaml:"settings"`

	// Maximum number of rounds. The default is 20, except that an experiment that uses a job's
	// default settings runs as many rounds as that job would. With 0 in a file (NoRounds in Go),
	// the run only evaluates the initial model.
	Rounds    int       `json:"rounds,omitempty" yaml:"rounds" usual:"20" zero:"explicit"`
	StopEarly StopEarly `json:"stop_early,omitzero" yaml:"stop_early"`
	// Which round's model is the result: last (the default) or best.
	Release    string             `json:"release,omitempty" yaml:"release"`
	Cohort     CohortSettings     `json:"cohort" yaml:"cohort"`
	Target     Target             `json:"target" yaml:"target"`
	Evaluation EvaluationSettings `json:"evaluation" yaml:"evaluation"`
	// one run per seed; the default is seed 0 only
	Seeds []uint64 `json:"seeds,omitempty" yaml:"seeds"`
	// Whether nodes personalise the final model on their own rows, which adds metrics whose names
	// start with served_. The default is the same as in a job. In a private experiment, setting it
	// to true simulates node owners who have opted in to personalisation.
	Personalise *bool `json:"personalise,omitempty" yaml:"personalise"`

	// Own holds custom components that replace those named in the settings. It can only be set from
	// Go, not from a file.
	Own Own `json:"-" yaml:"-"`
}

// Own holds an experiment's custom components. If a field is nil, the experiment's settings select
// a built-in component instead.
type Own struct {
	Strategy  fedavg.Strategy
	Rule      fedavg.Rule
	Partition partition.Partitioner
	Attack    attack.Attack // used by the Byzantine nodes that fleet.liars specifies
	Data      *dataset.Dataset
}

// CohortSettings specify how many nodes participate in a round, and how they are sampled.
type CohortSettings struct {
	// Number of nodes per round. By default, it is derived from Share.
	Nodes int `json:"nodes,omitempty" yaml:"nodes" usual:"the number given by share, or else the whole fleet"`
	// Fraction of the fleet per round; at least one node is always selected. The default is the
	// whole fleet.
	Share float64 `json:"share,omitempty" yaml:"share" usual:"the whole fleet (for McMahan's C = 0, one node per round, use cohort: {nodes: 1})"`
	// How nodes are sampled. With "seed" (the default), the sample depends on the run's seed, as in
	// a real federation. With "numpy", nodes are sampled as in the FedProx and LEAF code, which
	// selects the same nodes for every seed. With "size", nodes are drawn in proportion to their
	// number of examples, and their updates are averaged with equal weights.
	Draw string `json:"draw,omitempty" yaml:"draw"`
}

// Target stops a run early once the model is accurate enough.
type Target struct {
	// test accuracy at which to stop; 0 means no target
	Accuracy float64 `json:"accuracy,omitempty" yaml:"accuracy"`
}

// EvaluationSettings specify when the model is evaluated on the test set.
type EvaluationSettings struct {
	// Number of rounds between evaluations. The default is 1. The last round is always evaluated.
	Every int `json:"every,omitempty" yaml:"every" usual:"1"`
	// Accuracy levels. For each level, the result reports the first round that reached it.
	RoundsTo []float64 `json:"rounds_to,omitempty" yaml:"rounds_to"`
	// Number of final rounds that reports average over, to smooth a fluctuating accuracy. The
	// default is 1.
	Average int `json:"average,omitempty" yaml:"average" usual:"1"`

	Personal PersonalSettings `json:"personal" yaml:"personal"`
}

// settings returns the parts of the experiment that configure the federated algorithm.
func (x *Experiment) settings() *fedavg.Settings {
	d := job.FromExperiment(x)
	d.BoundedCounts = d.BoundsCounts()
	s := job.WithOptimiser(d.Settings)
	if x.Cohort.Draw == selectBySize {
		s.Strategy = s.Strategy.Unweighted() // otherwise a node's size would count twice
	}
	if x.hasExternalStrategy() {
		s.Strategy = fedavg.StrategySettings{} // buildAlgorithm supplies the strategy
	}
	return &s
}

// maxRounds is the maximum number of rounds in a run. A larger value is probably a typo.
const maxRounds = 1_000_000

// check returns an error for the first invalid run-level setting. The other sections are checked by
// the packages that define them.
func (x *Experiment) check() error {
	switch e := &x.Evaluation; {
	case x.Recommend == model.RecommendBaskets, x.Recommend == model.RecommendEvents:
		return basket.ErrNeedsLog
	case x.Rounds < 0 && x.Rounds != NoRounds || x.Rounds > maxRounds:
		return setting.Errorf("rounds", " is %d; expected 0 to %d", x.Rounds, maxRounds)
	case !(x.Target.Accuracy >= 0 && x.Target.Accuracy <= 1):
		return setting.Errorf("target.accuracy", " is %v; expected 0 to 1", x.Target.Accuracy)
	case e.Every < 0 || e.Every > maxRounds:
		return setting.Errorf("evaluation.every", " is %d; expected 1 to %d", e.Every, maxRounds)
	case e.Average < 0 || e.Average > maxRounds:
		return setting.Errorf("evaluation.average", " is %d; expected 1 to %d", e.Average, maxRounds)
	}
	for _, a := range x.Evaluation.RoundsTo {
		if !(a > 0 && a <= 1) {
			return setting.Errorf("evaluation.rounds_to",
				" contains %v; expected accuracies above 0 and at most 1",
				a)
		}
	}
	return x.checkComparison()
}
