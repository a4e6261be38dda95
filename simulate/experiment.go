package simulate

import (
	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/job"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// Experiment describes a federation to simulate: the data, who holds it, and how the nodes learn.
// It is plain data, as experiment files write it. The zero value of a field stands for its usual
// value. A key that job files have, too, means the same in both.
type Experiment struct {
	Name string `json:"name" yaml:"name"`
	// where the settings come from, such as a paper
	Source string `json:"source,omitempty" yaml:"source"`

	Data      dataset.DataSettings `json:"data" yaml:"data"`
	Partition partition.Settings   `json:"partition" yaml:"partition"`
	Fleet     FleetSettings        `json:"fleet" yaml:"fleet"`

	Architecture model.Architecture      `json:"architecture" yaml:"architecture"`
	Inputs       string                  `json:"inputs,omitempty" yaml:"inputs"`
	Local        fedavg.LocalSettings    `json:"local" yaml:"local"`
	Strategy     fedavg.StrategySettings `json:"strategy" yaml:"strategy"`
	Robust       fedavg.RobustSettings   `json:"robust" yaml:"robust"`
	Compression  fedavg.Compression      `json:"compression" yaml:"compression"`
	Privacy      fedavg.Privacy          `json:"privacy" yaml:"privacy"`
	model.Head
	Trainer TrainerSettings `json:"trainer,omitzero" yaml:"trainer"`
	// texts, numbers and booleans by name, which the trainer gets as it does from a job
	Settings map[string]any `json:"settings,omitempty" yaml:"settings"`

	// the most rounds to run; usually 20, or as in a job with default settings
	Rounds    int       `json:"rounds,omitempty" yaml:"rounds" usual:"20"`
	StopEarly StopEarly `json:"stop_early,omitzero" yaml:"stop_early"`
	// which round's model is the result: last, the usual, or best
	Release    string             `json:"release,omitempty" yaml:"release"`
	Cohort     CohortSettings     `json:"cohort" yaml:"cohort"`
	Target     Target             `json:"target" yaml:"target"`
	Evaluation EvaluationSettings `json:"evaluation" yaml:"evaluation"`
	Seeds      []uint64           `json:"seeds,omitempty" yaml:"seeds"` // usually only 0
	// whether nodes adapt the last model to their rows, which adds the figures served_…; usually as
	// in a job. In a private experiment, true stands for the nodes' owners
	Personalise *bool `json:"personalise,omitempty" yaml:"personalise"`

	// Own holds parts that replace those named in the settings. Programs can set it, files cannot.
	Own Own `json:"-" yaml:"-"`
}

// Own holds parts of an experiment that choir does not have. A nil part is the one that the
// settings name.
type Own struct {
	Strategy  fedavg.Strategy
	Rule      fedavg.Rule
	Partition partition.Partitioner
	Attack    attack.Attack // of the nodes that fleet.liars counts
	Data      *dataset.Dataset
}

// CohortSettings say how many nodes take part in a round, and how they are drawn.
type CohortSettings struct {
	// number of nodes; usually follows from Share
	Nodes int `json:"nodes,omitempty" yaml:"nodes" usual:"the share's, or the whole fleet"`
	// share of the fleet, but at least one node; usually the whole fleet
	Share float64 `json:"share,omitempty" yaml:"share" usual:"the whole fleet (McMahan's C = 0, one node a round, is cohort: {nodes: 1})"`
	// seed, the usual: nodes follow from the run's seed, as in a federation; numpy: as the programs
	// of FedProx and LEAF draw them, the same nodes for every seed
	Draw string `json:"draw,omitempty" yaml:"draw"`
}

// Target ends a run early.
type Target struct {
	Accuracy float64 `json:"accuracy,omitempty" yaml:"accuracy"` // on the test set; 0: no target
}

// EvaluationSettings say when to measure the model on the test set.
type EvaluationSettings struct {
	// rounds between measurements; usually 1. The last round is always measured
	Every int `json:"every,omitempty" yaml:"every" usual:"1"`
	// accuracies for which results name the first round that reached them
	RoundsTo []float64 `json:"rounds_to,omitempty" yaml:"rounds_to"`
	// number of last rounds over which reports average, for accuracies that jump; usually 1
	Average int `json:"average,omitempty" yaml:"average" usual:"1"`

	Personal PersonalSettings `json:"personal" yaml:"personal"`
}

// settings returns the sections of the algorithm.
func (x *Experiment) settings() *fedavg.Settings {
	return new(job.WithOptimiser(job.FromExperiment(x).Settings))
}

// maxRounds bounds a run; more is probably a typing error.
const maxRounds = 1_000_000

// check names the first invalid setting of the run itself. The other sections are checked by the
// packages that they belong to.
func (x *Experiment) check() error {
	switch e := &x.Evaluation; {
	case x.Rounds < 0 || x.Rounds > maxRounds:
		return setting.Errorf("rounds", ": %d, want 1 to %d", x.Rounds, maxRounds)
	case !(x.Target.Accuracy >= 0 && x.Target.Accuracy <= 1):
		return setting.Errorf("target.accuracy", " is %v, want 0 to 1", x.Target.Accuracy)
	case e.Every < 0 || e.Every > maxRounds:
		return setting.Errorf("evaluation.every", " is %d, want 1 to %d", e.Every, maxRounds)
	case e.Average < 0 || e.Average > maxRounds:
		return setting.Errorf("evaluation.average", " is %d, want 1 to %d", e.Average, maxRounds)
	}
	for _, a := range x.Evaluation.RoundsTo {
		if !(a > 0 && a <= 1) {
			return setting.Errorf("evaluation.rounds_to", " has %v, want accuracies above 0 and at most 1",
				a)
		}
	}
	return x.checkComparison()
}
