package review

// Memory is what a recurring job remembers of its runs. Coordinators replay Begin and End from
// their logs, so what these do must never change.
type Memory struct {
	Run // the last one that enough nodes have judged

	// rows in the served release's window, as last counted, and when a model was last trained from
	// scratch
	ServedRows, AnewRows int64 `json:",omitempty"`
	SinceAnew            int   `json:",omitempty"` // runs

	Renewal, Window Tried `json:",omitzero"` // the last trial of new statistics, and of other rows
}

// Run is the end of a run.
type Run struct {
	Review   *Review `json:",omitempty"` // nil if it had none
	Winner   int     `json:",omitempty"` // index in Review.Models of the model that it offered
	Served   bool    `json:",omitempty"` // the last of Review.Models is the release to beat
	Released bool    `json:",omitempty"`
	Ended    int64   `json:",omitempty"` // in Unix milliseconds
}

// Tried is what stays of a trial.
type Tried struct {
	Lost  bool  `json:",omitempty"` // it was not released; it may also have failed
	Rows  int64 `json:",omitempty"` // that the nodes had then
	Since int   `json:",omitempty"` // ordinary runs that have ended since
}

// Begin notes that a run begins.
func (m *Memory) Begin(p Plan) {
	if !p.Trial {
		return
	}
	*m.lastTrial(p) = Tried{Lost: true}
	if m.Review != nil {
		m.lastTrial(p).Rows = m.Review.rowsUpTo(Bands - 1)
	}
}

// End notes that a run was judged.
func (m *Memory) End(p Plan, r Run) {
	m.Run = r
	if p.Trial {
		m.lastTrial(p).Lost = !r.Released
	} else {
		m.Renewal.Since++
		m.Window.Since++
	}
	if r.Review == nil || p.Trial && !r.Released {
		return
	}
	m.ServedRows, m.SinceAnew = r.Review.WindowRows, m.SinceAnew+1
	if p.Anew || m.AnewRows == 0 {
		m.AnewRows, m.SinceAnew = m.ServedRows, 0
	}
}

func (m *Memory) lastTrial(p Plan) *Tried {
	if p.isStatisticsTrial() {
		return &m.Renewal
	}
	return &m.Window
}
