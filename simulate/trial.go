package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/job"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/dataset"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// DefaultRounds is the number of rounds if an experiment does not set one.
const DefaultRounds = job.FixedRounds

// trial is one run of an experiment with one seed. It is unrelated to the trials of a recurring
// job.
type trial struct {
	exp         *Experiment
	cfg         RunConfig
	data        *dataset.Dataset
	parts       [][]int32             // example indices of each node
	partitioner partition.Partitioner // partitioner that divided the examples among the nodes
	// distorter modifies each node's features. It is nil if the partition leaves features
	// unchanged.
	distorter partition.Distorter
	// holdout holds the indices of each node's held-out examples. It is nil unless personal
	// accuracy is evaluated.
	holdout    [][]int32
	names      []string // node names, by index
	nodeIndex  map[string]int
	algorithm  *fedavg.Algorithm
	privacy    privacyMechanism
	aggregator aggregator
	trainers   *trainerPool      // nil unless the model is external
	strategy   *externalStrategy // nil unless the strategy is external
	attack     attack.Attack     // nil if there are no Byzantine nodes
	byzantine  []bool            // true for each Byzantine node, by node index
	// rootData holds the indices of the labelled examples that are reserved for the coordinators.
	// Some robust aggregation rules train on them to obtain a trusted update.
	rootData   []int32
	rounds     int
	stop       stopping.Rule
	validator  *validator // nil unless the run evaluates each round on validation examples
	cohortSize int
	sampler    *cohortSampler
	summary    func(round int) roundSummary // returns the summary of a finished round
	// expectedUpdates holds the number of updates that each round should aggregate, starting with
	// round 1. It is set only if the experiment runs real nodes (fidelity: system).
	expectedUpdates []int
	start           time.Time
	result          *Result
	// lastModel holds the parameters from the last finished round. At the end of the run, it holds
	// those of the released model, which may be from an earlier round.
	lastModel []float32

	diffSizes diffSizes
	tails     bool // whether trees have tail thresholds by default; see chooseInputs

	heldSnapshot *Snapshot // state after the last finished round; see holdsSnapshots

	// The defaults of a device job's goal and minimum_validation_rows; 0 for other jobs.
	jobGoal, minValidationRows int

	// Statistics of the current round:
	sent       atomic.Int64 // total size of the updates, in bytes
	saturated  atomic.Int64 // number of update coordinates outside the quantisation range
	overflowed bool         // true if a masked sum overflowed, which voids the round

	details      RoundDetails  // metrics and warnings of the current round
	testDivision *testDivision // cached result of divideTestSet
	evaluated    int           // round whose model is being evaluated
	engine       *syncEngine   // holds the nodes' personal layers; nil with the System fidelity

	ownRows    []NodeResult // the latest results of measurePersonal
	textScores []float32    // the trainer's latest scores of the test set, if the label is a text
}

// newEmptyTrial returns a trial without loading any data or checking any settings.
func newEmptyTrial(x Experiment, cfg RunConfig) *trial {
	t := &trial{exp: &x, cfg: cfg, data: x.Own.Data,
		rounds: cmp.Or(x.Rounds, int(job.DefaultRounds(x.Privacy)))}
	if x.Own.Data == nil && (x.Architecture.IsExternal() || x.Trainer.IsSet()) {
		t.exp.Data = x.Data.ForTrainer()
	}
	if t.cfg.Stage == nil {
		t.cfg.Stage = func(string) {}
	}
	t.result = &Result{Name: x.Name, Seed: cfg.Seed, Fidelity: cmp.Or(cfg.Fidelity, Math),
		RoundsTo: map[string]int{}, Series: []Measurement{}}
	if t.cfg.Workers == 0 {
		t.cfg.Workers = runtime.GOMAXPROCS(0)
	}
	return t
}

func newTrial(x Experiment, cfg RunConfig) (*trial, error) {
	t := newEmptyTrial(x, cfg)
	for _, step := range []func() error{t.check, t.load, t.checkTextLabel, t.applyDefaults,
		t.makeFeatures, t.checkTrainerPartition, t.partitionData, t.planPrivacy, t.setUpTrainers,
		t.assignIndices, t.buildAlgorithm, t.setUpAggregator, t.reserveExamples,
		t.checkPopulation, t.setUpValidator,
		func() error { return t.privacy.runStatisticsRound() }, t.setUpAttack,
		t.setCohortSize, t.setUpSampler, t.countUpdates} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// check rejects invalid settings before any data is read.
func (t *trial) check() error {
	if t.cfg.Start != nil && t.result.Fidelity == System && t.cfg.Dir == "" {
		return errors.New("resuming with the system fidelity requires RunConfig.Dir, the directory " +
			"with the run's coordinators and nodes")
	}
	return cmp.Or(t.exp.check(), t.checkExternalStrategy())
}

// load reads the data set, unless it is already in memory.
func (t *trial) load() (err error) {
	if err := t.exp.checkTrainerData(); err != nil {
		return err
	}
	if t.data != nil {
		return t.data.Check()
	}
	if t.exp.lacksExampleCount() {
		t.data = dataset.Uncounted(t.exp.Partition.Nodes)
		return nil
	}
	t.cfg.Stage("reading data")
	t.data, err = cmp.Or(t.cfg.Loader, &dataset.Loader{}).LoadRows(t.dataToLoad(), t.cfg.Seed)
	if err != nil {
		return err
	}
	if t.data.TestsNewest && t.startedWithout(newestFile, func(s *Snapshot) bool { return s.newest }) {
		return errors.New("the run cannot be continued: it has trained on the newest rows, which are " +
			"now the test rows of a table with history features; start it again in a new directory")
	}
	return nil
}

// sequenceNote tells the author of an experiment on a purchase log that a job trains another model.
const sequenceNote = "this experiment trains a sequence model and scores the next row, but a job " +
	"on this schema trains the basket recommender by default; to evaluate that, use choir try or " +
	"choir simulate replay"

// makeFeatures converts rows to the model's input features.
func (t *trial) makeFeatures() error {
	t.result.Notes = append(t.result.Notes, t.data.Warnings...)
	settings := t.exp.settings()
	settings.Inputs = t.chooseInputs()
	t.stop.LossFirst = settings.Inputs == schemas.InputsTailBins
	view, err := jobspec.View(settings, t.data.Schema)
	if err == nil && view != nil {
		t.data, err = t.data.WithInputsByBatch(view.Inputs())
	}
	if err != nil {
		return err
	}
	if t.data.Schema.Problem().UsesLog() && t.exp.Own.Data == nil {
		t.result.Notes = append(t.result.Notes, sequenceNote)
	}
	if note := jobspec.UnusedColumnsNote(view); note != "" {
		t.result.Notes = append(t.result.Notes, note)
	}
	return nil
}

// settings returns the algorithm's settings, with the loss function chosen to suit the data.
func (t *trial) settings() *fedavg.Settings {
	x := *t.exp
	if x.Recommend != "" && x.Architecture.Name == "" && x.Architecture.Layers == nil {
		x.Architecture.Name = model.DefaultArchitecture(t.data.Schema).Name
	}
	var running []model.Range
	if t.trainers != nil {
		x.Architecture, running = t.trainers.initialParams.Network.Architecture(), t.trainers.runningStats
	}
	x.Architecture.Layers = withSteps(x.Architecture.Layers, t.data)
	s := x.settings()
	s.Architecture, s.Running = s.Architecture.For(t.data.Schema), running
	return s
}

// buildAlgorithm builds the algorithm from the settings and the experiment's custom components.
func (t *trial) buildAlgorithm() (err error) {
	err = cmp.Or(t.exp.CheckLabel(t.data.LabelKind()), t.checkNamedRecurrent(),
		t.checkLossSuitsLabels())
	if err != nil {
		return err
	}
	s := t.settings()
	if t.data.TrainRows != nil {
		if err := s.Architecture.CheckColumns(t.data.Schema); err != nil {
			return err
		}
	}
	t.algorithm, err = s.Algorithm(t.data.Train.Input, t.data.Train.Classes, t.data.Tables...)
	if err == nil && t.exp.forDevices() {
		t.algorithm.WeightCap = job.DeviceWeightCap
	}
	if err != nil {
		return err
	}
	if t.exp.Own.Strategy != nil {
		t.algorithm.Strategy = t.exp.Own.Strategy
	}
	if t.exp.hasExternalStrategy() {
		t.strategy = newExternalStrategy(t)
		t.algorithm.Strategy = t.strategy
	}
	if t.exp.Own.Rule != nil {
		t.algorithm.Rule = t.exp.Own.Rule
	}
	return cmp.Or(t.algorithm.Check(), capability.Check(family.Part(t.algorithm.Network.Family()),
		capability.Setting("evaluation.personal.epochs", t.exp.Evaluation.Personal.Epochs > 0,
			capability.Native)))
}

// checkLossSuitsLabels rejects a classifier's loss for a numeric label.
func (t *trial) checkLossSuitsLabels() error {
	loss := t.exp.Architecture.Loss
	if t.data.LabelKind() != schemas.Numeric ||
		loss != "softmax" && loss != "logistic" && loss != "hinge" {
		return nil
	}
	return setting.Errorf("architecture.loss", " is %s, which needs classes, but the labels are "+
		"amounts; for regression, remove the setting and give the last layer one unit, or else "+
		"store the labels as integer classes", loss)
}

// setUpSampler creates the cohort sampler.
func (t *trial) setUpSampler() (err error) {
	if t.sampler, err = newCohortSampler(t); err != nil {
		return err
	}
	t.summary = t.sampler.summary
	return nil
}

// historyNote applies if the nodes are not the owners for which the history features were computed.
const historyNote = "the history features follow data.by, not this partition, so real nodes " +
	"would compute other values; use a natural partition with one node for each value of data.by"

// partitionData partitions the examples among the nodes.
func (t *trial) partitionData() (err error) {
	t.cfg.Stage("partitioning examples")
	p, examples := t.exp.Own.Partition, t.data.Examples()
	settings := t.exp.Partition.For(examples)
	if p == nil {
		if p, err = settings.Partitioner(); err != nil {
			return err
		}
	}
	t.partitioner = p
	if t.parts, err = partition.Divide(p, examples, settings.Nodes, t.cfg.Seed); err != nil {
		return err
	}
	if s := t.data.Schema; s != nil && s.History != nil && t.exp.Data.By != "" &&
		(!t.partitionedByOwner() || len(t.parts) != partition.Column{}.Nodes(examples)) {
		t.result.Notes = append(t.result.Notes, historyNote)
	}
	t.nodeIndex = map[string]int{}
	for i := range t.parts {
		t.names = append(t.names, federation.NodeName(i))
		t.nodeIndex[federation.NodeName(i)] = i
	}
	if _, distorts := p.(partition.Distorter); t.data.ByBatch() && (distorts || t.needsMatrix()) {
		if t.data, err = t.data.WithInputs(t.data.Schema.Inputs()); err != nil {
			return err
		}
	}
	t.suggestDevices()
	if err := t.sampleStatistics(); err != nil {
		return err
	}
	return t.distortTest(p)
}

// setCohortSize sets the target number of nodes per round.
func (t *trial) setCohortSize() error {
	c, fleet := t.exp.Cohort, len(t.parts)
	switch {
	case c.Nodes < 0 || c.Nodes > fleet:
		return setting.Errorf("cohort.nodes", " is %d; expected 1 to %d, the number of nodes in "+
			"the fleet", c.Nodes, fleet)
	case !(c.Share >= 0 && c.Share <= 1):
		return setting.Errorf("cohort.share", " is %v; expected a value above 0 and at most 1", c.Share)
	case c.Nodes > 0 && c.Share > 0:
		return setting.At("cohort.nodes",
			fmt.Errorf("cohort: nodes is %d and share is %v; set only one of them", c.Nodes, c.Share))
	}
	t.cohortSize = t.defaultCohortSize()
	if c.Nodes > 0 {
		t.cohortSize = c.Nodes
	} else if c.Share > 0 {
		t.cohortSize = max(1, int(c.Share*float64(fleet)+.5))
	}
	return nil
}

// seed returns a round's seed. As on a real coordinator, it is derived from the run's seed and does
// not depend on the attempt.
func (t *trial) seed(round int) uint64 {
	return seeds.Derive("choir/round/v1", t.cfg.Seed, jobName, uint64(round))
}

// jobName is the name of the job that represents an experiment in a federation.
const jobName = "experiment"

// participant is a node that participates in a round.
type participant struct {
	name   string
	node   int
	epochs int  // number of local epochs; 0 means the configured number
	lost   bool // true if the node trains, but secure aggregation excludes its update from the sum

	assignment *assignment // nil unless the strategy is external
}

// participation returns the nodes that are sampled for a round and what happens to them. The result
// is valid until the next call. The method is not safe for concurrent use.
func (t *trial) participation(round int) *participation { return t.sampler.round(round) }
