package replay

import "choir.example/internal/data/schemas"

// Result is the outcome of a replay. Scripts rely on its JSON form.
type Result struct {
	Label        string `json:"label"`
	Time         string `json:"time"`  // the column that orders the rows
	Every        string `json:"every"` // length of a period
	Nodes        int    `json:"nodes"`
	Coordinators int    `json:"coordinators"`
	NodesBy      string `json:"nodes_by,omitempty"`
	Feedback     bool   `json:"feedback"`
	Seed         uint64 `json:"seed"`
	Metric       string `json:"metric"` // key of the main figure, such as log_loss

	FirstRows int   `json:"first_rows"` // before the first scored period
	FirstRun  Night `json:"first_run"`  // which learnt from them
	Scores          // of all periods together
	// sums over the first run and all periods
	Releases   int `json:"releases"`
	Runs       int `json:"runs"`
	Trials     int `json:"trials"`
	Rounds     int `json:"rounds"`
	FailedRuns int `json:"failed_runs"`

	Periods []*Period `json:"periods"`

	kind    schemas.Kind // of the label
	figures []figure
	axis    string
}

// Period is a period that was scored, with what the job did when its rows had arrived.
type Period struct {
	Name string `json:"period"` // its beginning
	Scores
	Night

	at float64
}

// Scores compares three ways to answer the same rows.
type Scores struct {
	Rows int `json:"rows"`
	// rows that do not count, because a recommender without repeats never offers their item
	Repeated int     `json:"repeated,omitempty"`
	Served   Figures `json:"served"`
	First    Figures `json:"first_model"`
	Trivial  Figures `json:"trivial"`

	served, first, trivial []mark
}

// add marks the answers for some rows.
func (s *Scores) add(by *scorer, questions []question, labels []string, served, first []answer) {
	for i, label := range labels {
		if by.rulesOut(questions[i], label) {
			s.Repeated++
			continue
		}
		s.served = append(s.served, by.mark(label, served[i]))
		s.first = append(s.first, by.mark(label, first[i]))
		s.trivial = append(s.trivial, by.mark(label, by.trivial(questions[i])))
	}
}

// summarise computes the figures.
func (s *Scores) summarise(by *scorer) {
	s.Rows = len(s.served) + s.Repeated
	s.Served, s.First, s.Trivial = by.figures(s.served), by.figures(s.first), by.figures(s.trivial)
}

func (p *player) result(f *File, c Config) *Result {
	r := &Result{Label: f.table.schema.Label, Time: f.source.Time, Every: f.calendar.every,
		Nodes: len(f.nodes), NodesBy: f.source.NodesBy, Feedback: c.Feedback, Seed: f.source.Seed,
		Coordinators: len(p.Coordinators()), kind: p.scorer.kind,
		FirstRun: p.opening, Periods: p.periods, Releases: int(p.release),
		figures: p.scorer.shown(), axis: f.calendar.axis(f.source.Time)}
	r.Metric = r.figures[0].key
	r.count(p.opening)
	for _, one := range p.periods {
		r.count(one.Night)
		r.Repeated += one.Repeated
		r.served = append(r.served, one.served...)
		r.first = append(r.first, one.first...)
		r.trivial = append(r.trivial, one.trivial...)
	}
	r.summarise(p.scorer)
	r.FirstRows = int(p.scorer.rows) - r.Rows
	return r
}

func (r *Result) count(n Night) {
	r.Runs, r.Trials, r.Rounds = r.Runs+n.Runs, r.Trials+n.Trials, r.Rounds+n.Rounds
	if n.Failed {
		r.FailedRuns++
	}
}
