package jobcmd

import (
	"slices"
	"strconv"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// runView describes the current or last run of a recurring job, and when the next run starts.
type runView struct {
	// Train is the window of recent rows that the run trains on. It is nil if the run trains on all
	// rows.
	Train *windowView `json:"train,omitempty"`
	// Validation is the window of recent rows that the run is validated on. It is nil if the run
	// uses all validation rows.
	Validation *windowView `json:"judge,omitempty"`
	// FromScratch is true if the run recomputes the column statistics and trains a new model
	// instead of continuing from the previous one.
	FromScratch bool `json:"anew,omitempty"`
	// Trial is true if the run is a trial: an extra run that directly follows another run, to test
	// a different range of rows or new column statistics.
	Trial bool `json:"trial,omitempty"`
	// Lost is true if the run was an unsuccessful trial. The job then does not switch to the range
	// of rows that the trial tested.
	Lost bool   `json:"lost,omitempty"`
	Why  string `json:"why,omitempty"`
	// Rows is the number of rows in the Train window, summed over all nodes. It is set once the run
	// has ended.
	Rows int64 `json:"train_rows,omitempty"`

	Next   time.Time `json:"next,omitzero"`
	Failed uint32    `json:"failed,omitempty"` // number of consecutive failed runs

	// external is true if the run collects new statistics for a trainer's model, which never starts
	// from scratch.
	external bool
}

// windowView describes a window of recent rows. `At` is the time when the window was chosen, and
// `Share` is the fraction of each node's rows that it covered then. The window also includes all
// rows added since.
type windowView struct {
	Share float64   `json:"share"`
	At    time.Time `json:"at"`
}

// newRunView returns the run information in a job's status. It returns nil if there is none, as for
// a job that runs only once.
func newRunView(s *choirv1.JobStatus) *runView {
	p := review.PlanOf(s.Plan)
	v := runView{Train: newWindowView(p.Train), Validation: newWindowView(p.Validation),
		FromScratch: p.FromScratch || p.NewWeights,
		Trial:       p.Trial, Lost: slices.Contains(s.Notes, review.TrialLost), Failed: s.FailedRuns}
	v.external = p.FromScratch && s.Spec != nil &&
		jobspec.Declare(s.Spec).Family.Has(capability.Trainer)
	if p.Why != review.Due {
		v.Why = p.Why
	}
	// s.Review describes the latest run only if that run has ended and succeeded.
	if s.NextRunMs > 0 && s.FailedRuns == 0 {
		v.Rows = s.Review.GetWindowRows()
	}
	if s.NextRunMs > 0 {
		v.Next = time.UnixMilli(s.NextRunMs).UTC()
	}
	if v == (runView{}) {
		return nil
	}
	return &v
}

func newWindowView(w review.Window) *windowView {
	if w.All() {
		return nil
	}
	return &windowView{float64(w.Newest) / review.WholePPM, time.UnixMilli(w.At).UTC()}
}

// text describes a window of recent rows for the user. `rows` is the number of rows in the window,
// or 0 if unknown.
//
// The text does not mention w.Share, the fraction of rows originally chosen, because the window may
// now be larger. New rows have been added to it, and nodes widen a window that is too small.
func (w *windowView) text(rows int64) string {
	switch {
	case w == nil:
		return "all rows"
	case rows == 0:
		return "the most recent rows"
	}
	return "the most recent rows, about " + strconv.FormatInt(rows, 10) + " across all nodes"
}

// windowText describes the rows that the job trains on and is validated on.
func (v *runView) windowText() []string {
	train := v.Train.text(v.Rows)
	switch {
	case v.Lost:
		return nil
	case v.Train == v.Validation || v.Train != nil && v.Validation != nil && *v.Train == *v.Validation:
		return []string{"the job trains and validates on " + train}
	}
	return []string{"the job trains on " + train, "the job validates on " + v.Validation.text(0)}
}

// text returns the lines that describe the run. v may be nil.
func (v *runView) text() (lines []string) {
	if v == nil {
		return nil
	}
	if v.Trial || v.FromScratch {
		is, trains := "is", "trains"
		if !v.Next.IsZero() {
			is, trains = "was", "trained"
		}
		start := " from scratch"
		if v.external {
			start = " from existing weights"
		}
		line := "the latest run " + trains + start + ", with new statistics"
		switch {
		case v.Lost:
			line = "the latest run was a trial, and the job did not adopt the trial's settings"
		case v.Trial && v.FromScratch:
			line = "the latest run " + is + " a trial, and " + trains + start +
				" with new statistics"
		case v.Trial:
			line = "the latest run " + is + " a trial"
		}
		if v.Why != "" {
			line += ": " + v.Why
		}
		lines = append(lines, line)
	}
	lines = append(lines, v.windowText()...)
	if v.Failed > 0 {
		lines = append(lines, format.Count(v.Failed, "run")+" failed in a row")
	}
	if !v.Next.IsZero() {
		lines = append(lines, "the next run starts at "+v.Next.Format(time.RFC3339))
	}
	return lines
}
