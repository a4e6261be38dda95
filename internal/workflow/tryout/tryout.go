// Package tryout measures whether federated training improves on local training, for given files of
// rows. It partitions the rows into nodes and trains each model that suits the schema three ways:
// federated, locally on each node, and centrally on the pooled rows. All are evaluated on the same
// test rows.
//
// Package simulate trains the federated model and package standalone the other two, with a job's
// default settings. The validation rows select the best model. The verdict compares what nodes
// would serve with their best local models, and reports only statistically significant gains.
package tryout

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/job"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model/task"
	"choir.example/simulate"
)

// Config describes the data to compare models on.
type Config struct {
	// Each file is a node. The rows of a single file are partitioned into nodes.
	Files   []File
	Schema  *schemas.Schema
	NodesBy string // column that assigns the rows of a single file to nodes; empty: at random
	Seed    uint64
	// Encode replaces texts by their vectors. It is required if Schema has encoders.
	Encode func([]schemas.Row) error
	// Skipped is called for each file with skipped rows or validation warnings. It may be nil.
	Skipped func(validate.Skipped)
	// Progress is called after each training and round, never concurrently. It may be nil.
	Progress func(model string, done, runs, round int)
}

// File is a file of rows, or a folder of Parquet parts or images.
type File struct {
	Node    string // name of its node; unused for a single file
	Path    string
	Options dialects.Options
}

// Group is a node with the values of Config.NodesBy that it holds.
type Group struct {
	Name   string
	Values []string
}

// Result is the outcome. Scripts rely on its JSON form.
type Result struct {
	Label string `json:"label"`
	Rows  struct {
		Train      int `json:"train"`
		Validation int `json:"validation"`
		Test       int `json:"test"`
	} `json:"rows"`
	Nodes   int    `json:"nodes"`
	NodesBy string `json:"nodes_by,omitempty"`
	Seed    uint64 `json:"seed"`
	// key of the metric by which models are compared, such as auc
	Metric   string   `json:"metric"`
	Baseline Metrics  `json:"trivial"` // of a prediction that needs no model
	Models   []*Model `json:"models"`
	Best     string   `json:"best"` // name of the best model on the validation rows
	// models that could not be trained, each with the reason
	Failed []string `json:"failed,omitempty"`

	Split  Split   `json:"test"`
	Series *Series `json:"series,omitempty"`
	// the best that nodes reach without a federation
	BestLocal Metrics `json:"best_alone"`
	Outcome   Outcome `json:"outcome"`
	// of the best model, as nodes would serve it
	Gain             *Gain `json:"gain,omitempty"` // over BestLocal
	GainOverBaseline *Gain `json:"gain_over_trivial,omitempty"`
	// if the schema has encoders: the default model without them, and what the best one gains over it
	Hashed         *Model `json:"hashed,omitempty"`
	GainOverHashed *Gain  `json:"gain_over_hashed,omitempty"`
	// the columns that the best model relies on, the most important first
	Importance []Importance `json:"importance,omitempty"`
	Leak       *Leak        `json:"leak,omitempty"`
	// with NodesBy: all nodes, also those with too few rows to be evaluated
	Groups    []Group `json:"-"`
	BestModel *Model  `json:"-"` // the one that Best names

	task            task.Task
	nodePerFile     bool // whether each node is a file
	lacksNodeColumn bool // whether nodes differ in a way that the shared model cannot know

	englishEncoder bool // whether an encoder reads only English
}

// Model is the outcome for one model. Its metrics are measured on the test rows.
type Model struct {
	Name string `json:"name"`
	// what nodes would serve: each test row is predicted by the personal model of its node, if the
	// job has any
	Federated Metrics `json:"federated"`
	Shared    Metrics `json:"shared"` // of the released model as it is
	// each test row is predicted by the model of its own node
	Local         Metrics  `json:"alone"`
	Pooled        Metrics  `json:"pooled"`
	Validation    Metrics  `json:"validation"` // as Federated, on the validation rows
	Rounds        int      `json:"rounds"`     // that the federation trained
	ReleasedRound int      `json:"released_round"`
	Nodes         []Node   `json:"nodes"`
	Notes         []string `json:"notes,omitempty"`

	Job job.Description `json:"-"` // the settings that it was trained with, defaults included

	scorer
	candidate candidate
	// by node
	predictors   []rowPredictor // the personal model, or else the shared one
	servedScores []scores       // of predictors
	sharedScores []scores       // of the shared model
	local        []*localResult
	personalised bool // whether some node has a personal model
	// the metric on the validation rows, by round
	federatedCurve, pooledCurve []simulate.Validation
}

// Node compares the models that a node can have, on its own test rows.
type Node struct {
	Name      string  `json:"name"`
	Rows      int     `json:"rows"` // for training
	TestRows  int     `json:"test_rows"`
	Federated Metrics `json:"federated"`
	Local     Metrics `json:"alone"` // of the same kind of model
	// of the node's best local model, which BestLocalModel names
	BestLocal      Metrics `json:"best_alone"`
	BestLocalModel string  `json:"best_alone_model"`
	// of Federated over BestLocal; nil if the test rows do not give the metric
	Gain     *Gain `json:"gain,omitempty"`
	Improves bool  `json:"gains"` // whether Gain is above 0
}

// Run tries all models that suit the rows. It fails if none of them can be trained.
func Run(ctx context.Context, c Config) (*Result, error) {
	f, err := loadFleet(c)
	if err != nil {
		return nil, err
	}
	var hashed *fleet
	if vectors.NeedsEncoder(c.Schema) {
		if hashed, err = c.encode(f); err != nil {
			return nil, err
		}
	}
	r := &Result{Label: f.data.Schema.Label, Nodes: len(f.nodes), NodesBy: c.NodesBy, Seed: c.Seed}
	r.nodePerFile, r.Split, r.Series = len(c.Files) > 1, f.testSplit, f.series
	r.Rows.Train, r.Rows.Test = len(f.data.TrainRows), len(f.data.TestRows)
	r.Rows.Validation, r.Groups = len(f.data.ValidationRows), f.groups
	var failures []error
	for _, one := range candidates(f.data) {
		m, err := runTrial(ctx, c, f, one)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			err = fmt.Errorf("%s: %w", one.name, err)
			failures, r.Failed = append(failures, err), append(r.Failed, err.Error())
			continue
		case r.BestModel == nil ||
			task.Better(m.task, m.Validation.values, r.BestModel.Validation.values):
			r.BestModel, r.Best, r.task = m, m.Name, m.task
		}
		r.Models = append(r.Models, m)
	}
	if r.BestModel == nil {
		return nil, errors.Join(failures...)
	}
	r.compare(f)
	if hashed != nil {
		return r, r.compareHashed(ctx, c, hashed)
	}
	return r, nil
}

// ImprovedNodes says how many nodes gain by the federated model, of those whose test rows can tell.
func (m *Model) ImprovedNodes() string {
	improved, evaluated := m.countImproved()
	return fmt.Sprintf("%d of %d", improved, evaluated)
}

func (m *Model) countImproved() (improved, evaluated int) {
	for _, n := range m.Nodes {
		if n.Gain != nil && (n.Gain.Value != 0 || n.Gain.Low != nil) { // a few rows often tie
			evaluated++
		}
		if n.Improves {
			improved++
		}
	}
	return improved, evaluated
}
