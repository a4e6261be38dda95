package replay

import (
	"fmt"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

// Result is the outcome of a replay. Scripts depend on its JSON encoding.
type Result struct {
	Label        string `json:"label"`
	Time         string `json:"time"`  // the column that orders the rows
	Every        string `json:"every"` // length of a period
	Nodes        int    `json:"nodes"`
	Coordinators int    `json:"coordinators"`
	NodesBy      string `json:"nodes_by,omitempty"`
	Feedback     bool   `json:"feedback"`
	Totals       bool   `json:"totals,omitempty"` // Scores.Rows counts totals, not lines
	Seed         uint64 `json:"seed"`
	Metric       string `json:"metric"` // key of the main metric, such as log_loss

	FirstRows int `json:"first_rows"` // number of rows before the first scored period
	// the first training run, which uses the rows before the first scored period
	FirstRun Activity `json:"first_run"`
	Scores            // scores over all periods
	// GainOverBaseline compares the served model with the strongest baseline, which BaselineName
	// names. ComparedBy is the key of its metric.
	BaselineName     string            `json:"baseline"`
	ComparedBy       string            `json:"compared_by"`
	GainOverBaseline *scorecard.Gain   `json:"gain_over_trivial,omitempty"`
	AgainstBaseline  scorecard.Verdict `json:"against_baseline"`
	worse            bool              // see scorecard.Decision
	// The following counts are totals for the whole replay, including the first training run.
	Releases   int `json:"releases"`
	Runs       int `json:"runs"`
	Trials     int `json:"trials"`
	Rounds     int `json:"rounds"`
	FailedRuns int `json:"failed_runs"`

	Periods []*Period `json:"periods"`

	metrics   []task.Figure
	compared  task.Figure
	axisLabel string
}

// Period holds the scores of one period, and what the job did after the period's rows arrived.
type Period struct {
	Name string `json:"period"` // start of the period
	Scores
	Activity

	x       float64
	answers [][]*answer // by node
}

// Scores compares the served model, the first model and the baseline on the same rows.
type Scores struct {
	Rows int `json:"rows"`
	// Repeated is the number of purchases that were not scored because the customer already had the
	// item. A recommender never recommends such items, unless its job sets `repeats: true`.
	Repeated int     `json:"repeated,omitempty"`
	Served   Metrics `json:"served"`
	First    Metrics `json:"first_model"`
	Baseline Metrics `json:"trivial"`
	// Only a basket recommender has these two. Its Baseline is recent popularity.
	BuyAgain Metrics       `json:"buy_again,omitzero"`
	Baskets  *BasketCounts `json:"baskets,omitempty"`
	// These take their place for an event log.
	RecentlyViewed Metrics      `json:"recently_viewed,omitzero"`
	Events         *EventCounts `json:"events,omitempty"`

	servedBaskets, firstBaskets []basket.Outcome
}

// ServedValues returns the served prediction for each row, for a numeric or boolean label.
func (p *Period) ServedValues() (values []float64) {
	for _, a := range slices.Concat(p.answers...) {
		values = append(values, a.by[servedModel].values[0])
	}
	return values
}

// result scores the periods, which must be all those of the file.
func (p *Player) result(f *File, c Config) (*Result, error) {
	r := &Result{Label: f.table.schema.Label, Time: f.source.Time, Every: f.calendar.every,
		Nodes: len(f.nodes), NodesBy: f.source.NodesBy, Feedback: c.Feedback, Seed: f.source.Seed,
		Coordinators: len(p.Coordinators()), axisLabel: f.calendar.axisLabel(f.source.Time),
		FirstRun: p.firstRun, Periods: p.periods, Releases: int(p.LatestRelease),
		Totals: f.stepStart != nil}
	r.addActivity(p.firstRun)
	for _, one := range p.periods {
		r.addActivity(one.Activity)
		r.Rows, r.Repeated = r.Rows+one.Rows, r.Repeated+one.Repeated
	}
	for _, batch := range f.periods[:f.first] {
		for node := range f.nodes {
			r.FirstRows += len(batch.arriving(node))
		}
	}
	if p.orders != nil || p.events != nil {
		r.compareBaskets(p.table.schema)
	} else if err := p.scoreRows(f, r); err != nil {
		return nil, fmt.Errorf("score the predictions: %w", err)
	}
	r.Metric, r.ComparedBy = r.metrics[0].Key, r.compared.Key
	return r, nil
}

func (r *Result) addActivity(n Activity) {
	r.Runs, r.Trials, r.Rounds = r.Runs+n.Runs, r.Trials+n.Trials, r.Rounds+n.Rounds
	if n.Failed {
		r.FailedRuns++
	}
}
