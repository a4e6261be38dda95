package review

// Memory is the state that a recurring job keeps between runs. Coordinators call Begin and End when
// they replay the Raft log, so the behaviour of these methods must never change.
type Memory struct {
	Run // Run is the outcome of the latest run whose models were evaluated by enough nodes.

	// ServedRows is the number of rows in the served release's training window, including rows that
	// arrived after training. ScratchRows is the value that ServedRows had when a model was last
	// trained from scratch.
	ServedRows   int64 `json:",omitempty"`
	ScratchRows  int64 `json:"AnewRows,omitempty"`
	SinceScratch int   `json:"SinceAnew,omitempty"` // runs since the last training from scratch

	// Renewal is the outcome of the last trial that recomputed the column statistics. Window is the
	// outcome of the last trial that trained on a different range of rows.
	Renewal, Window Tried `json:",omitzero"`
}

// Run is the outcome of one run of a recurring job.
type Run struct {
	// Review holds the nodes' summed loss statistics from the run's evaluation. It is nil if there
	// are none.
	Review *Review `json:",omitempty"`
	// Winner is the index in Review.Models of the model that the run would release.
	Winner   int   `json:",omitempty"`
	Served   bool  `json:",omitempty"` // whether the last of Review.Models is the served release
	Released bool  `json:",omitempty"`
	Ended    int64 `json:",omitempty"` // in Unix milliseconds
	// Estimated is true if the run was decided by differences, and so may count without a review.
	Estimated bool `json:",omitempty"`
}

// Tried records the outcome of a trial.
type Tried struct {
	Lost  bool  `json:",omitempty"` // true if the trial failed or produced no release
	Rows  int64 `json:",omitempty"` // number of rows on the nodes when the trial started
	Since int   `json:",omitempty"` // number of scheduled runs completed since the trial
}

// Begin records the start of a run with plan p. A trial is initially recorded as lost, and End
// corrects this if the trial releases a model.
func (m *Memory) Begin(p Plan) {
	if !p.Trial {
		return
	}
	*m.lastTrial(p) = Tried{Lost: true}
	if m.Review != nil {
		m.lastTrial(p).Rows = m.Review.rowsUpTo(Bands - 1)
	}
}

// End records the outcome of a run with plan p after its evaluation.
func (m *Memory) End(p Plan, r Run) {
	m.Run = r
	if p.Trial {
		m.lastTrial(p).Lost = !r.Released
	} else {
		m.Renewal.Since++
		m.Window.Since++
	}
	if r.Review == nil && !r.Estimated || p.Trial && !r.Released {
		return
	}
	m.SinceScratch++
	if r.Review != nil {
		m.ServedRows = r.Review.WindowRows
	}
	if p.FromScratch || p.NewWeights || m.ScratchRows == 0 && r.Review != nil {
		m.ScratchRows, m.SinceScratch = m.ServedRows, 0
	}
}

func (m *Memory) lastTrial(p Plan) *Tried {
	if p.isStatisticsTrial() {
		return &m.Renewal
	}
	return &m.Window
}
