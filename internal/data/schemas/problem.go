package schemas

// Problem is the kind of prediction problem. It says what one example is, and therefore how rows
// are stored, trained on and evaluated. A valid schema has exactly one. Its number is never stored.
type Problem int

// Kinds of problem.
const (
	Records Problem = iota // each row is an example
	Series                 // each row is a step of a series, which is forecast; see History.Horizon
	Totals                 // rows are summed by step, and the sums are forecast; see History.Totals
	Baskets                // the rows are a purchase log, and each basket is an example
	Events                 // the rows are a visitor's actions in order; see Column.Event
	Texts                  // each row is an example whose label is a text
)

// Problem returns the problem that the schema describes, or Records if s is nil. It may read every
// column. A job can train a sequence model on a purchase log, so ask a model for its own problem.
func (s *Schema) Problem() Problem {
	switch {
	case s == nil:
		return Records
	case s.hasTotals():
		return Totals
	case s.History != nil && s.History.Horizon != "":
		return Series
	case s.hasEventRoles():
		return Events
	case s.Baskets:
		return Baskets
	}
	if k := s.label(); k >= 0 && s.Columns[k].Kind == Text {
		return Texts
	}
	return Records
}

// IsForecast reports whether the problem is Series or Totals.
func (p Problem) IsForecast() bool { return p == Series || p == Totals }

// UsesLog reports whether the problem is Baskets or Events. Their recommenders are trained and
// evaluated on a node's whole log instead of feature vectors.
func (p Problem) UsesLog() bool { return p == Baskets || p == Events }

// The recommenders of logs have metrics of their own. A release therefore stores one of these in
// place of its label's kind.
const (
	basketsKind Kind = "basket"
	eventsKind  Kind = "event"
)

// TaskKind returns the kind that selects the metrics of a model with the given kind of label.
func (p Problem) TaskKind(label Kind) Kind {
	switch p {
	case Baskets:
		return basketsKind
	case Events:
		return eventsKind
	}
	return label
}

// LogProblem reverses Problem.TaskKind. ok is false unless the problem uses a log.
func (k Kind) LogProblem() (p Problem, ok bool) {
	switch k {
	case basketsKind:
		return Baskets, true
	case eventsKind:
		return Events, true
	}
	return Records, false
}
