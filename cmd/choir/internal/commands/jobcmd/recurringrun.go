package jobcmd

import (
	"slices"
	"strconv"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// runView is the present or last run of a recurring job, and its next.
type runView struct {
	Train       *windowView `json:"train,omitempty"` // absent: all rows
	Validation  *windowView `json:"judge,omitempty"` // absent: all validation rows
	FromScratch bool        `json:"anew,omitempty"`  // it begins with new statistics and a new model
	Trial       bool        `json:"trial,omitempty"` // it follows another run at once
	Lost        bool        `json:"lost,omitempty"`  // it was a trial, and the job does not keep its windows
	Why         string      `json:"why,omitempty"`
	Rows        int64       `json:"train_rows,omitempty"` // in Train, over all nodes; only once it has ended

	Next   time.Time `json:"next,omitzero"`
	Failed uint32    `json:"failed,omitempty"` // runs in a row
}

// windowView is the newest share of the rows that each node had at a time, and all later ones.
type windowView struct {
	Share float64   `json:"share"`
	At    time.Time `json:"at"`
}

// newRunView returns nil if there is nothing to say, as of a job that runs once.
func newRunView(s *choirv1.JobStatus) *runView {
	p := review.PlanOf(s.Plan)
	v := runView{Train: newWindowView(p.Train), Validation: newWindowView(p.Judge),
		FromScratch: p.Anew,
		Trial:       p.Trial, Lost: slices.Contains(s.Notes, review.TrialLost), Failed: s.FailedRuns}
	if p.Why != review.Due {
		v.Why = p.Why
	}
	if s.NextRunMs > 0 && s.FailedRuns == 0 { // otherwise the review may be of an earlier run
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

// text names the window by its rows, which are 0 if unknown. Its share would mislead: the window
// has grown since, and nodes widen one that is too small.
func (w *windowView) text(rows int64) string {
	switch {
	case w == nil:
		return "all rows"
	case rows == 0:
		return "the newest rows"
	}
	return "the newest rows, about " + strconv.FormatInt(rows, 10) + " over all nodes"
}

// windowText says what the job learns from and is judged on.
func (v *runView) windowText() []string {
	train := v.Train.text(v.Rows)
	switch {
	case v.Lost:
		return nil
	case v.Train == v.Validation || v.Train != nil && v.Validation != nil && *v.Train == *v.Validation:
		return []string{"learns from and is judged on " + train}
	}
	return []string{"learns from " + train, "is judged on " + v.Validation.text(0)}
}

// text says it in lines. v may be nil.
func (v *runView) text() (lines []string) {
	if v == nil {
		return nil
	}
	if v.Trial || v.FromScratch {
		is, trains := "is", "trains"
		if !v.Next.IsZero() {
			is, trains = "was", "trained"
		}
		line := "its latest run " + trains + " anew, with new statistics"
		switch {
		case v.Lost:
			line = "its latest run was a trial, and lost"
		case v.Trial && v.FromScratch:
			line = "its latest run " + is + " a trial, and " + trains + " anew with new statistics"
		case v.Trial:
			line = "its latest run " + is + " a trial"
		}
		if v.Why != "" {
			line += ": " + string(format.ShowBidi([]byte(v.Why)))
		}
		lines = append(lines, line)
	}
	lines = append(lines, v.windowText()...)
	if v.Failed > 0 {
		lines = append(lines, format.Count(v.Failed, "run")+" in a row failed")
	}
	if !v.Next.IsZero() {
		lines = append(lines, "runs next at "+v.Next.Format(time.RFC3339))
	}
	return lines
}
