// Package job describes a job. A Description has the keys of a job's file. Job files, experiments,
// choir try and choir model push all go through it, so they share their keys and their defaults.
//
//	d := job.Defaults()                       // then set keys, or read a file into d
//	d = d.Complete(job.Basis{Schema: schema}) // the defaults that follow from the schema
//	spec, err := d.Spec(schema)               // what coordinators get
//	d, err = job.FromSpec(spec)
//
// The package reads no files. Coordinators and nodes know only the specification, which package
// jobspec parses.
//
// A new key needs a field in Description and a line in its method bindings. Experiments get it
// through a field with the same key in simulate.Experiment. Tests fail if one of these is missing.
package job

import (
	"time"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/dialects"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
)

// Description is a job as its file describes it. The comments of the fields become
// docs/reference/configuration.md.
type Description struct {
	Name  string `yaml:"name"`  // name of the job: letters, digits, '.', '_' and '-'; required
	Model string `yaml:"model"` // name under which releases appear; default: the job's name
	// schema file; see docs/reference/schema.md#schema. Nodes need this schema, or one that has grown
	// from it. Only an external model may have none
	Schema string `yaml:"schema"`
	// number of training rounds. Default: 20, but a job with default settings, or with trees, trains
	// until it stops improving; see docs/how-to/run-jobs.md#how-long-a-job-trains
	Rounds uint64 `yaml:"rounds"`

	fedavg.Settings

	WeightCap int64 `yaml:"weight_cap"` // most examples that one node's update may count for
	// fewest updates that may make a model; with fewer, the round is tried again. With masks it is at
	// least hide_among + colluders, which is then the default
	MinimumCohort   uint32 `yaml:"minimum_cohort"`
	MinimumExamples int64  `yaml:"minimum_examples"` // a node with fewer training examples declines
	// number of updates that a round wants; 0 means one from every eligible node
	Goal uint32 `yaml:"goal"`
	// how many more nodes than the goal are invited, in percent. A masked job whose goal is hardly
	// above its minimum cohort invites a quarter more than that
	OverSelection uint32 `yaml:"over_selection_percent"`
	// invite only nodes whose token had these labels, such as "region in [1, 2] and tier = gold";
	// default: all nodes
	Where string `yaml:"where"`
	// hard limit on one attempt at a round, 100ms to 168h; default: up to 2h while nodes make
	// progress
	Duration *time.Duration `yaml:"duration"`
	// how long a round that has enough nodes waits for others that are expected
	Wait        time.Duration `yaml:"wait"`
	MaxAttempts uint32        `yaml:"max_attempts"` // attempts at a round before the job or run fails
	// random seed; the same seed gives the same model, except for the noise of differential privacy
	Seed uint64 `yaml:"seed"`
	// most training rounds that a node may take part in; 0 means no limit
	BudgetRounds uint32    `yaml:"budget_rounds"`
	StopEarly    StopEarly `yaml:"stop_early"` // early stopping
	// train again this long after each run, such as 24h; 0 trains once. See
	// docs/how-to/run-jobs.md#recurring-jobs
	Every time.Duration `yaml:"every"`
	// a private job reads only the rows that first reached their node in the last days, such as 30d,
	// and each day's rows have a budget of their own. See
	// docs/explanation/differential-privacy.md#jobs-that-recur
	Window  string `yaml:"window"`
	Publish string `yaml:"publish"` // none ends the job after its last round, without a release
	// which round's model is released: last or best. Default: best if the job trains until it stops
	// improving and has no robust rule, otherwise last
	Release string `yaml:"release"`
	// share of the nodes that get a release first, such as 10%; 0% gives it to all at once
	Canary setting.Percent `yaml:"canary"`
	// why the job runs, for the officer who approves it and for the audit report
	Purpose string `yaml:"purpose"`
	// release to continue from: purchase for the newest, or purchase@3. The job inherits its
	// architecture and inputs. With 0 rounds it is released as it is
	Start string `yaml:"start"`
	// what predictions do with an unknown category or a number out of range: answer takes it as
	// missing or as the nearest bound; refuse makes it an error
	Unseen string `yaml:"unseen"`
	// for a yes-or-no label: an answer with at least this probability is an alert; 0 means no alerts
	Alert float64 `yaml:"alert"`
	// for several classes: confidence threshold below which an answer names no class
	Unsure float64 `yaml:"unsure"`
	// whether each node adapts the releases to its own rows, and serves that; see
	// docs/explanation/personal-models.md. Default: true for a table, unless the job is private or
	// names more of its model than architecture: {name: trees}
	Personalise *bool `yaml:"personalise"`
	// file of public rows on which variants are evaluated; default: the nodes' validation splits
	Validation string `yaml:"validation"`
	// file of rows that coordinators may see. feddf distils on them, fltrust trains on them, and
	// students of texts and images learn from them
	Public string `yaml:"public"`
	// how the files validation and public are written, where choir cannot detect it
	Read dialects.Options `yaml:"read"`

	// how much int8 quantisation may lose against float32: in AUC, accuracy or NDCG, or as a share of
	// the RMSE. A variant that loses more is not published
	GateInt8 float64 `yaml:"gate_int8"`
	// share of the weights that the variant pruned-int8 lacks, such as 50%; 0% makes no such variant
	Prune       setting.Percent `yaml:"prune"`
	GatePruned  float64         `yaml:"gate_pruned"`  // as gate_int8, for pruned-int8
	GateStudent float64         `yaml:"gate_student"` // as gate_int8, for the students
	// whether the gates also bound a variant's cross entropy and its distance from float32's answers;
	// see docs/reference/gates.md. Default: true; an update keeps the job's value
	GateAnswers *bool `yaml:"gate_answers"`
	// architecture of the student, a smaller network that is distilled from the model. It learns from
	// synthetic rows; for texts, histories and images it needs public rows. {name: none} leaves it out
	Student model.Architecture `yaml:"student"`
	// width of the student if the key student is absent; 0 means half of the model's
	StudentHidden uint32 `yaml:"student_hidden"`
	StudentRows   uint32 `yaml:"student_rows"` // number of synthetic rows that the student learns from
	// temperature of the distillation
	StudentTemperature float64 `yaml:"student_temperature"`
	StudentEpochs      uint32  `yaml:"student_epochs"` // passes of the student over its rows
	// the student's learning rate. A student that reads ids, texts or images uses local.learning_rate
	// unless this is changed
	StudentRate float64 `yaml:"student_rate"`

	// oldest protocol that a node must speak; 0 means any. 4 gives the newest defaults in spite of
	// older nodes, and a lower one those of that protocol
	Protocol uint32 `yaml:"protocol"`
	// without a goal: percentage of the active nodes that must be present for a round to open
	PresentPercent uint32        `yaml:"present_percent"`
	Seen           time.Duration `yaml:"seen"` // nodes seen within this time count as active
	// number of past rounds whose models stay on the coordinators
	KeepModels uint32 `yaml:"keep_models"`
}

// The values of the key release.
const (
	ReleaseLast = "last"
	ReleaseBest = jobspec.ReleaseBest
)

// Defaults returns the job of an empty file. Complete adds the defaults that are not constant.
func Defaults() Description {
	return Description{
		WeightCap: 1 << 20, MinimumCohort: 2, Wait: 20 * time.Second, MaxAttempts: 5,
		Unseen:   "answer",
		GateInt8: 0.002, GatePruned: 0.005, GateStudent: 0.01,
		StudentRows: 20_000, StudentTemperature: 2, StudentEpochs: 15,
		StudentRate:    jobspec.DefaultStudentRate,
		PresentPercent: 50, Seen: 24 * time.Hour, KeepModels: jobspec.DefaultKeepModels,
	}
}
