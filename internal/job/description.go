// Package job defines the keys of a job file and their defaults. Job files, experiments, `choir
// try` and `choir model push` all build a Description, so they share the same keys and defaults.
//
//	d := job.Defaults()                       // then set keys, or read a file into d
//	d = d.Complete(job.Basis{Schema: schema}) // add the defaults that depend on the schema
//	spec, err := d.Spec(schema)               // the specification sent to the coordinators
//	d, err = job.FromSpec(spec)
//
// The package reads no files. Coordinators and nodes see only the specification, which package
// jobspec parses.
//
// To add a key, add a field to Description and an entry to its `bindings` method. For experiments,
// add a field with the same key to simulate.Experiment. Tests fail if any of these is missing.
package job

import (
	"time"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/dialects"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
)

// Description holds the keys of a job file. docs/reference/configuration.md is generated from the
// comments on its fields.
type Description struct {
	Name  string `yaml:"name"`  // name of the job: letters, digits, '.', '_' and '-'; required
	Model string `yaml:"model"` // name under which releases are published; default: the job's name
	// schema file; see docs/reference/schema.md#schema. Nodes must have this schema or an extension
	// of it. It is optional only for an external model
	Schema string `yaml:"schema"`
	// number of training rounds; default: 20. If it is omitted, a job that trains trees or uses
	// only default settings trains until it stops improving; see
	// docs/how-to/run-jobs.md#how-long-a-job-trains
	Rounds uint64 `yaml:"rounds"`

	fedavg.Settings

	WeightCap int64 `yaml:"weight_cap"` // maximum weight of one node's update, in examples
	// minimum number of updates needed to produce a model; with fewer, the round is retried. With
	// secure aggregation, the default and lowest allowed value is the sum of the hide_among and
	// colluders settings
	MinimumCohort uint32 `yaml:"minimum_cohort"`
	// the job's first round waits until this many nodes can participate
	Parties uint32 `yaml:"parties"`
	// minimum number of training examples; a node with fewer declines the job
	MinimumExamples int64 `yaml:"minimum_examples"`
	// for devices: number of validation rows that a release waits for; default: 200
	MinimumValidationRows uint32 `yaml:"minimum_validation_rows"`
	// number of updates that a round waits for; 0 means one from every eligible node
	Goal uint32 `yaml:"goal"`
	// percentage of extra nodes to invite beyond the goal. If a masked job's goal is close to its
	// minimum cohort, the default invites 25% more nodes than the minimum cohort
	OverSelection uint32 `yaml:"over_selection_percent"`
	// condition on the labels of a node's enrolment token, such as "region in [1, 2] and tier =
	// gold". Only matching nodes are invited; default: all nodes
	Where string `yaml:"where"`
	// time limit for one attempt at a round, 100ms to 168h. By default, an attempt continues for up
	// to 2h as long as nodes make progress
	Duration *time.Duration `yaml:"duration"`
	// how long a round that already has enough nodes waits for other expected nodes
	Wait time.Duration `yaml:"wait"`
	// maximum attempts at a round before the job or run fails
	MaxAttempts uint32 `yaml:"max_attempts"`
	// random seed; the same seed and name give the same model, except for privacy noise
	Seed uint64 `yaml:"seed"`
	// maximum number of training rounds that one node may participate in; 0 means no limit
	BudgetRounds uint32    `yaml:"budget_rounds"`
	StopEarly    StopEarly `yaml:"stop_early"` // early stopping
	// retrain this long after each run, such as 24h; 0 trains once. See
	// docs/how-to/run-jobs.md#recurring-jobs
	Every time.Duration `yaml:"every"`
	// time of day and time zone at which runs start, such as "03:30 Europe/Berlin". With it, every
	// must be whole days, and defaults to 24h. See docs/reference/jobs.md#time-of-day
	At string `yaml:"at"`
	// for a private job: use only rows that first reached their node within this many days, such as
	// 30d. Each day's rows have their own privacy budget. See
	// docs/explanation/differential-privacy.md#jobs-that-recur
	Window string `yaml:"window"`
	// set to "none" to end the job after its last round without publishing a release
	Publish string `yaml:"publish"`
	// which round's model is released: "last" or "best". The default is "best" if the job trains
	// until it stops improving and does not use robust aggregation, and otherwise "last"
	Release string `yaml:"release"`
	// percentage of nodes that receive a release first, such as 10%; 0% rolls it out to all nodes
	// at once
	Canary setting.Percent `yaml:"canary"`
	// purpose of the job, shown to the officer who approves it and in the audit report
	Purpose string `yaml:"purpose"`
	// result of choir try on later rows, shown for the first release until it has live metrics.
	// A job with it makes no backtest of its own. It is not sent for a private job
	Backtest Backtest `yaml:"backtest"`
	// release to continue training from, such as "purchase@3", or "purchase" for that model's
	// newest release. The job inherits the release's architecture and inputs. A job with 0 rounds
	// publishes the release unchanged
	Start string `yaml:"start"`
	// how predictions handle unexpected input values. "answer" treats an unknown category as
	// missing, and clamps an out-of-range number to the nearest bound. "refuse" returns an error
	Unseen string `yaml:"unseen"`
	// for a boolean label: predictions with at least this probability are flagged as alerts; 0
	// means no alerts
	Alert float64 `yaml:"alert"`
	// for a multiclass label: confidence threshold below which the model abstains and predicts no
	// class
	Unsure float64 `yaml:"unsure"`
	// whether each node adapts releases to its own rows and serves the resulting personal model;
	// see docs/explanation/personal-models.md. Default: true for a non-private job on tabular data
	// that uses default model settings. Selecting "architecture: {name: trees}" does not change
	// this default
	Personalise *bool `yaml:"personalise"`
	// file of public rows on which variants are evaluated; default: the nodes' validation splits
	Validation string `yaml:"validation"`
	// file of rows that the coordinators may see. These rows are used by the "feddf" strategy for
	// distillation, by the "fltrust" aggregation rule for training, and to train student models for
	// texts and images
	Public string `yaml:"public"`
	// format options for the validation and public files, for anything that choir cannot detect
	Read dialects.Options `yaml:"read"`

	// maximum quality loss of the int8 variant relative to float32. It is measured as a drop in
	// AUC, accuracy or NDCG, or as a relative rise in RMSE. A variant that loses more is not
	// published
	GateInt8 float64 `yaml:"gate_int8"`
	// percentage of weights to remove in the pruned-int8 variant, such as 50%; 0% disables the
	// variant
	Prune       setting.Percent `yaml:"prune"`
	GatePruned  float64         `yaml:"gate_pruned"`  // like gate_int8, for pruned-int8
	GateStudent float64         `yaml:"gate_student"` // like gate_int8, for student variants
	// whether the quality gates also check a variant's cross entropy, and how much its predictions
	// differ from the float32 model's; see docs/reference/gates.md. Default: true
	GateAnswers *bool `yaml:"gate_answers"`
	// architecture of the student, a smaller network that is distilled from the model. The student
	// is trained on synthetic rows, but needs public rows if its inputs are texts, histories or
	// images. Set it to "{name: none}" to train no student
	Student model.Architecture `yaml:"student"`
	// width of the student's hidden layer, used if the "student" setting is omitted; 0 means half
	// of the model's width
	StudentHidden uint32 `yaml:"student_hidden"`
	// number of synthetic rows that the student is trained on
	StudentRows uint32 `yaml:"student_rows"`
	// distillation temperature
	StudentTemperature float64 `yaml:"student_temperature"`
	StudentEpochs      uint32  `yaml:"student_epochs"` // number of epochs for training the student
	// learning rate of the student. Unless you change it, a student that reads ids, texts or images
	// uses local.learning_rate
	StudentRate float64 `yaml:"student_rate"`

	// minimum protocol version that a node must support; older nodes get neither the job's tasks nor
	// its releases. The job states at least 7, or more if its settings need it
	Protocol uint32 `yaml:"protocol"`
	// if goal is not set: percentage of the active nodes that must be online for a round to open
	PresentPercent uint32        `yaml:"present_percent"`
	Seen           time.Duration `yaml:"seen"` // nodes seen within this time count as active
	// number of past rounds whose models the coordinators keep
	KeepModels uint32 `yaml:"keep_models"`
	// number of the job's releases whose files the coordinators keep; 0 keeps all. See
	// docs/reference/jobs.md#old-releases
	KeepReleases uint32 `yaml:"keep_releases"`
}

// The valid values of a job's `release` setting.
const (
	ReleaseLast = "last"
	ReleaseBest = jobspec.ReleaseBest
)

// Defaults returns the description of an empty job file. Complete adds the defaults that depend on
// the schema or on other keys.
func Defaults() Description {
	return Description{
		WeightCap: 1 << 20, MinimumCohort: 2, Wait: 20 * time.Second, MaxAttempts: 5,
		Unseen:   "answer",
		GateInt8: 0.002, GatePruned: 0.005, GateStudent: 0.01,
		StudentRows: 20_000, StudentTemperature: 2, StudentEpochs: 15,
		StudentRate:    jobspec.DefaultStudentRate,
		PresentPercent: 50, Seen: 24 * time.Hour, KeepModels: jobspec.DefaultKeepModels,
		KeepReleases: 30,
	}
}

// RoutineLines follow the key `every` in the job files that choir writes.
const RoutineLines = `# To start runs at a time of day, such as after the nightly import:
# at: 03:30 Europe/Berlin
# Older releases are deleted, unless they are still needed.
keep_releases: 30
`
