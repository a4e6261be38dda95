// Package tryout implements choir try, which measures whether federated training improves on local
// training for a user's files. Run partitions the rows into nodes and trains each model that suits
// the schema in two ways: federated, and locally on each node. It also trains the best of them
// centrally on the pooled rows. All models are evaluated on the same test rows.
//
// Package simulate trains the federated model and package standalone trains the other two, with a
// job's default settings. The best model is selected on the validation rows. The verdict compares
// the models that nodes would serve with their best local models, and reports only statistically
// significant gains.
//
// A single file without a node column is one shop. Its verdict compares a federation of one node,
// which is what choir up starts, with the baseline. The federation of its parts is hypothetical.
//
// A schema with baskets has one model, which package basket trains and evaluates on later baskets
// or, for an event log, on later events.
//
// With totals, the rows are each node's totals per step, and the model is trees. Every model is
// tested in the mix that a node would serve; see package forecast.
//
// CompareRelease gives the same verdict for the release that one real node serves.
package tryout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/workflow/tryout/leakage"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job"
	"choir.example/internal/predict/forecast"
	"choir.example/internal/present/plot"
	"choir.example/internal/reasons"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model/task"
	"choir.example/simulate"
)

// Config describes the data to compare models on.
type Config struct {
	// Files lists the input files. Each file becomes a node, unless NodesBy divides it.
	Files  []File
	Schema *schemas.Schema
	// JobSchema, if not nil, is Schema without the items that the job will not list.
	JobSchema *schemas.Schema
	// column that assigns a single file's rows to nodes; if empty, the file is one shop
	NodesBy string
	Seed    uint64
	// Encode replaces texts by their vectors. It is required if Schema has encoders.
	Encode func([]schemas.Row) error
	// Skipped is called for each file with skipped rows or validation warnings. It may be nil.
	Skipped func(validate.Skipped)
	// Progress is called after each training run and each round, never concurrently. It may be nil.
	Progress func(model string, done, runs, round int)

	growth *growth.Growth // if not nil, it extends Schema while rows are read
}

// File is a file of rows, or a directory of Parquet parts or images.
type File struct {
	Node    string // name of the file's node; unused for a single file
	Path    string
	Options dialects.Options
}

// Group lists the values of the Config.NodesBy column that are assigned to one node.
type Group struct {
	Name   string
	Values []string
}

// Result is the outcome of Run. Scripts depend on the JSON encoding of ForJSON.
type Result struct {
	Label string `json:"label"`
	// Positive lists the values that make a boolean label true, unless any value does (Filled).
	Positive []string `json:"positive,omitempty"`
	Filled   bool     `json:"filled,omitempty"`
	// Unit is the unit of a label that is a duration, and Since the column at which it starts.
	Unit  string `json:"unit,omitempty"`
	Since string `json:"since,omitempty"`

	Rows struct {
		Train      int `json:"train"`
		Validation int `json:"validation"`
		Test       int `json:"test"`
		Immature   int `json:"immature,omitempty"` // left out because of the label delay
	} `json:"rows"`
	Nodes   int    `json:"nodes"`
	NodesBy string `json:"nodes_by,omitempty"`
	Seed    uint64 `json:"seed"`
	// Metric is the key of the metric by which models are compared, such as auc.
	Metric   string   `json:"metric"`
	Baseline Metrics  `json:"trivial"` // metrics of a prediction that needs no model
	Models   []*Model `json:"models"`
	Best     string   `json:"best"` // name of the best model on the validation rows
	// Failed lists the models that could not be trained, each with the reason.
	Failed []string `json:"failed,omitempty"`

	Split  Split   `json:"test"`
	Series *Series `json:"series,omitempty"`
	Totals *Totals `json:"totals,omitempty"`
	Mix    *Mix    `json:"mix,omitempty"` // only for totals
	// BestLocal holds the best metrics that the nodes reach without a federation.
	BestLocal Metrics `json:"best_alone"`
	Outcome   Outcome `json:"outcome"`
	// Gain and GainOverBaseline are measured for the best model as nodes would serve it, including
	// any personalisation.
	Gain             *Gain `json:"gain,omitempty"` // improvement over the nodes' best local models
	GainOverBaseline *Gain `json:"gain_over_trivial,omitempty"`
	// AgainstBaseline is the verdict of scorecard.Decide, like that of a replay or a release.
	AgainstBaseline scorecard.Verdict `json:"against_baseline"`
	worse           bool              // see scorecard.Decision
	shortage        *reasons.Reason   // why the verdict is TooFewRows, if a count of rows explains it
	// Slices is set only for a schema with baskets. The first slice has all evaluated baskets.
	Slices []*Slice `json:"slices,omitempty"`
	// `Hashed` holds the results of the default model when it reads texts as hashed n-grams instead
	// of using a text encoder. GainOverHashed is the best model's gain over those results. Both
	// fields are set only if the schema has text encoders.
	Hashed         *Model `json:"hashed,omitempty"`
	GainOverHashed *Gain  `json:"gain_over_hashed,omitempty"`
	// History is set only if the schema has history features.
	History *History `json:"history,omitempty"`
	// Importance lists the columns that the best model relies on, most important first.
	Importance []Importance `json:"importance,omitempty"`
	Leak       *Leak        `json:"leak,omitempty"`
	// Unsure is set only for a category label with at least 20 validation rows.
	Unsure *Unsure `json:"unsure,omitempty"`
	// OpenRows is the comparison with open rows. It precedes Run, so the caller sets it.
	OpenRows *leakage.Report `json:"open_rows,omitempty"`
	// Unconfirmed lists the files' columns that are inputs, but that the user has not confirmed to be
	// known at prediction time. Columns is a table for the report, header first. The caller sets both.
	Unconfirmed []string   `json:"unconfirmed,omitempty"`
	Columns     [][]string `json:"-"`
	// OneShop is true if all rows are on one node. Hypothetical then has the results of dividing them
	// at random, unless that failed or was skipped. Served is set only by ForJSON.
	OneShop      bool    `json:"-"`
	Hypothetical *Result `json:"-"`
	Served       *Served `json:"served,omitempty"`
	// Release is set only by CompareRelease.
	Release *Release `json:"-"`
	// Groups is set only if Config.NodesBy is set. It lists all nodes, including those with too few
	// rows to be evaluated.
	Groups    []Group `json:"-"`
	BestModel *Model  `json:"-"` // the model named by Best

	task            task.Task
	inputsDigest    string // see job.Backtest.Inputs
	files           []File
	nodePerFile     bool // each file is one node
	lacksNodeColumn bool // the nodes' data differ, but no column identifies a row's node

	englishEncoder bool // true if one of the text encoders supports only English

	largestSeries []plot.Chart // only for totals
}

// Model holds the results for one kind of model. Metrics are measured on the test rows unless
// stated otherwise.
type Model struct {
	Name string `json:"name"`
	// Federated holds the metrics of the models that nodes would serve. If the job uses
	// personalisation, each test row is predicted by its node's personal model.
	Federated Metrics `json:"federated"`
	Shared    Metrics `json:"shared"` // the federated model without personalisation
	// Local holds the metrics of the local models. Each test row is predicted by the local model of
	// its own node.
	Local Metrics `json:"alone"`
	// Pooled is empty unless this is the best model of several nodes.
	Pooled Metrics `json:"pooled"`
	// metrics of the models that nodes would serve, on the validation rows
	Validation    Metrics  `json:"validation"`
	Rounds        int      `json:"rounds"` // number of federated training rounds
	ReleasedRound int      `json:"released_round"`
	Nodes         []Node   `json:"nodes"`
	Notes         []string `json:"notes,omitempty"`

	Job job.Description `json:"-"` // the training settings, including defaults

	scorer
	candidate candidate
	// The slices below are indexed by node.
	//
	// `predictors` holds each node's personal model or mix, or else the federated model.
	predictors   []scorecard.Predictor
	servedScores []scorecard.Scores // test scores of the model that each node would serve
	sharedScores []scorecard.Scores // test scores of the federated model without personalisation
	local        []*localResult
	mixes        []*forecast.Mix // only for totals
	personalised bool            // at least one node has a personal model
	// The primary metric on the validation rows after each round.
	federatedCurve, pooledCurve []simulate.Validation
}

// Node compares the federated and local models on one node's test rows.
type Node struct {
	Name      string  `json:"name"`
	Rows      int     `json:"rows"` // number of training rows
	TestRows  int     `json:"test_rows"`
	Federated Metrics `json:"federated"`
	// metrics of the same kind of model as the federated one, but trained only on this node's rows
	Local Metrics `json:"alone"`
	// BestLocal holds the metrics of the node's best local model, which BestLocalModel names.
	BestLocal      Metrics `json:"best_alone"`
	BestLocalModel string  `json:"best_alone_model"`
	// Gain is the improvement of the node's federated model over its best local model. It is nil if
	// the metric cannot be computed on the node's test rows.
	Gain     *Gain `json:"gain,omitempty"`
	Improves bool  `json:"gains"` // true if Gain is positive
}

// Run trains and compares all models that suit the rows. It returns an error if none of them can be
// trained.
func Run(ctx context.Context, c Config) (*Result, error) {
	if c.Schema.Problem().UsesLog() {
		return runBaskets(ctx, c)
	}
	if err := checkLabelKind(c.Schema); err != nil {
		return nil, err
	}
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
	r, err := compareModels(ctx, c, f.deployed(), "")
	if err != nil {
		return nil, err
	}
	r.explain(f.deployed())
	r.Unsure = r.BestModel.suggestUnsure(f.deployed().evaluated)
	if r.Totals != nil {
		r.Series.ByLead = r.BestModel.errorsByLead(f.deployed(), c.Seed)
		r.Mix = r.BestModel.describeMix(f.deployed(), c.Seed)
		r.largestSeries = r.BestModel.largestSeries(f.deployed())
	}
	if c.Schema.History != nil {
		if err := r.compareHistory(ctx, c, f.deployed()); err != nil {
			return nil, err
		}
	}
	if hashed != nil {
		err = r.compareHashed(ctx, c, hashed.deployed())
	}
	if err != nil || f.whole == nil {
		return r, err
	}
	return r, r.addHypothetical(ctx, c, func(c Config) (*Result, error) {
		h, err := compareModels(ctx, c, f, r.Best)
		if err == nil && hashed != nil {
			err = h.compareHashed(ctx, c, hashed)
		}
		return h, err
	})
}

// compareModels trains all candidates on a fleet. The validation rows select the best one, unless
// `chosen` names it.
func compareModels(ctx context.Context, c Config, f *fleet, chosen string) (*Result, error) {
	if len(f.evaluated) == 0 {
		return nil, errors.New("no node has enough rows for both training and testing")
	}
	r := newResult(c)
	r.OneShop, r.Totals = f.oneShop, f.totals
	r.Nodes, r.Split, r.Series, r.Rows.Immature = len(f.nodes), f.testSplit, f.series, f.immature
	r.Rows.Train, r.Rows.Test = len(f.data.TrainRows), len(f.data.TestRows)
	r.Rows.Validation, r.Groups = len(f.data.ValidationRows), f.groups
	var failures []error
	fail := func(name string, err error) {
		err = fmt.Errorf("%s: %w", name, err)
		failures = append(failures, err)
		r.Failed = append(r.Failed, err.Error())
	}
	for _, one := range candidates(f.data) {
		m, err := runTrial(ctx, c, f, one)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			fail(one.name, err)
		default:
			r.Models = append(r.Models, m)
		}
	}
	r.selectBest(chosen, fail, func(m *Model) error {
		if f.oneShop {
			return nil
		}
		return m.addPooled(ctx, c, f.evaluated)
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if r.BestModel == nil {
		return nil, explainFailure(c.Schema, errors.Join(failures...))
	}
	for _, m := range r.Models {
		f.addForecast(m.Name, m.Federated)
	}
	r.compare(f)
	return r, nil
}

// selectBest selects the best model and completes its training. If that fails, it reports and
// removes the model, and selects again. r.BestModel stays nil if no model is left.
func (r *Result) selectBest(
	chosen string, fail func(name string, err error), complete func(*Model) error,
) {
	for len(r.Models) > 0 {
		best := r.Models[0]
		for _, m := range r.Models[1:] {
			if m.Name == chosen || best.Name != chosen && m.replaces(best) {
				best = m
			}
		}
		err := complete(best)
		if err == nil {
			r.BestModel, r.Best, r.task = best, best.Name, best.Task
			return
		}
		fail(best.Name, err)
		r.Models = slices.DeleteFunc(r.Models, func(m *Model) bool { return m == best })
	}
}

// replaces reports whether m is preferred to an earlier candidate. Validation rows lie between
// training rows, so they cannot show that a network fails when a series leaves its past range. Trees
// that forecast relative to the level therefore win unless they are much worse.
func (m *Model) replaces(best *Model) bool {
	const allowance = 1.1
	if schemas.LevelInput(m.data.Schema) > 0 {
		return m.Validation.Primary() <= allowance*best.Validation.Primary()
	}
	return task.Better(m.Task, m.Validation.Values, best.Validation.Values)
}

func newResult(c Config) *Result {
	r := &Result{Label: c.Schema.Label, NodesBy: c.NodesBy, Seed: c.Seed,
		files: c.Files, nodePerFile: len(c.Files) > 1,
		inputsDigest: job.InputsDigest(c.Schema)}
	r.describeLabel(c)
	return r
}

// NodesAhead returns "N of M", where N is the number of nodes whose gain is above 0, significantly
// or not, and M is the number of nodes with enough test rows for a comparison.
func (m *Model) NodesAhead() string {
	improved, evaluated := m.countImproved()
	return fmt.Sprintf("%d of %d", improved, evaluated)
}

// NodesClearlyAhead returns the number of nodes whose gain is significantly above 0.
func (m *Model) NodesClearlyAhead() (count int) {
	for _, n := range m.Nodes {
		if n.Gain.ClearlyAbove() {
			count++
		}
	}
	return count
}

func (m *Model) countImproved() (improved, evaluated int) {
	for _, n := range m.Nodes {
		// Skip a node if its federated and local models tie exactly and it has too few test rows
		// for a confidence interval. Such ties are common with very few rows.
		if n.Gain != nil && (n.Gain.Value != 0 || n.Gain.Low != nil) {
			evaluated++
		}
		if n.Improves {
			improved++
		}
	}
	return improved, evaluated
}
