package replay

import (
	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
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
	Seed         uint64 `json:"seed"`
	Metric       string `json:"metric"` // key of the main metric, such as log_loss

	FirstRows int `json:"first_rows"` // number of rows before the first scored period
	// the first training run, which uses the rows before the first scored period
	FirstRun Activity `json:"first_run"`
	Scores            // scores over all periods
	// The following counts are totals for the whole replay, including the first training run.
	Releases   int `json:"releases"`
	Runs       int `json:"runs"`
	Trials     int `json:"trials"`
	Rounds     int `json:"rounds"`
	FailedRuns int `json:"failed_runs"`

	Periods []*Period `json:"periods"`

	kind      schemas.Kind // kind of the label column
	metrics   []metric
	axisLabel string
}

// Period holds the scores of one period, and what the job did after the period's rows arrived.
type Period struct {
	Name string `json:"period"` // start of the period
	Scores
	Activity

	x float64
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

	served, first, baseline     []rowScore
	servedBaskets, firstBaskets []basket.Outcome
}

// ServedValues returns the served prediction for each row, for a numeric or boolean label.
func (s *Scores) ServedValues() (values []float64) {
	for _, row := range s.served {
		values = append(values, row.predicted)
	}
	return values
}

// add scores the predictions of the served model, the first model and the baseline for some rows,
// and appends the scores to s.
func (s *Scores) add(by *scorer, queries []query, labels []string, served, first []prediction) {
	s.Rows += len(labels)
	for i, label := range labels {
		if by.excludes(queries[i], label) {
			s.Repeated++
			continue
		}
		s.served = append(s.served, by.score(label, served[i]))
		s.first = append(s.first, by.score(label, first[i]))
		s.baseline = append(s.baseline, by.score(label, by.baseline(queries[i])))
	}
}

// summarise computes the metrics.
func (s *Scores) summarise(by *scorer) {
	if by.baskets {
		s.summariseBaskets()
		return
	}
	s.Served, s.First = by.metrics(s.served), by.metrics(s.first)
	s.Baseline = by.metrics(s.baseline)
}

func (p *Player) result(f *File, c Config) *Result {
	r := &Result{Label: f.table.schema.Label, Time: f.source.Time, Every: f.calendar.every,
		Nodes: len(f.nodes), NodesBy: f.source.NodesBy, Feedback: c.Feedback, Seed: f.source.Seed,
		Coordinators: len(p.Coordinators()), kind: p.scorer.kind,
		FirstRun: p.firstRun, Periods: p.periods, Releases: int(p.LatestRelease),
		metrics: p.scorer.reported(), axisLabel: f.calendar.axisLabel(f.source.Time)}
	r.Metric = r.metrics[0].key
	r.addActivity(p.firstRun)
	for _, one := range p.periods {
		r.addActivity(one.Activity)
		r.Rows, r.Repeated = r.Rows+one.Rows, r.Repeated+one.Repeated
		r.servedBaskets = append(r.servedBaskets, one.servedBaskets...)
		r.firstBaskets = append(r.firstBaskets, one.firstBaskets...)
		r.served = append(r.served, one.served...)
		r.first = append(r.first, one.first...)
		r.baseline = append(r.baseline, one.baseline...)
	}
	r.summarise(p.scorer)
	r.FirstRows = int(p.scorer.rows) - r.Rows
	return r
}

func (r *Result) addActivity(n Activity) {
	r.Runs, r.Trials, r.Rounds = r.Runs+n.Runs, r.Trials+n.Trials, r.Rounds+n.Rounds
	if n.Failed {
		r.FailedRuns++
	}
}
