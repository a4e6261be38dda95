package jobcmd

import (
	"fmt"
	"time"

	"choir.example/internal/format"
	"choir.example/internal/format/plaintext"
	"choir.example/internal/job/review"
	choirv1 "choir.example/proto/choir/v1"
)

// runView is the present or last run of a recurring job, and its next.
type runView struct {
	Train *windowView `json:"train,omitempty"` // absent: all rows
	Judge *windowView `json:"judge,omitempty"` // absent: all validation rows
	Anew  bool        `json:"anew,omitempty"`  // it begins with new statistics and a new model
	Trial bool        `json:"trial,omitempty"` // it follows another run at once
	Why   string      `json:"why,omitempty"`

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
	v := runView{Train: newWindowView(p.Train), Judge: newWindowView(p.Judge), Anew: p.Anew,
		Trial: p.Trial, Why: p.Why, Failed: s.FailedRuns}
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
	return &windowView{float64(w.Newest) / review.Whole, time.UnixMilli(w.At).UTC()}
}

func (w *windowView) String() string {
	if w == nil {
		return "all rows"
	}
	return fmt.Sprintf("the newest %.3g %% of the rows that each node had at %s, and all later ones",
		100*w.Share, w.At.Format(time.RFC3339))
}

// text says it in lines. v may be nil.
func (v *runView) text() (lines []string) {
	if v == nil {
		return nil
	}
	if v.Trial || v.Anew {
		line := "its latest run trains anew, with new statistics"
		switch {
		case v.Trial && v.Anew:
			line = "its latest run is a trial, and trains anew with new statistics"
		case v.Trial:
			line = "its latest run is a trial"
		}
		if v.Why != "" {
			line += ": " + string(plaintext.ShowBidi([]byte(v.Why)))
		}
		lines = append(lines, line)
	}
	if train, judge := v.Train.String(), v.Judge.String(); train == judge {
		lines = append(lines, "learns from and is judged on "+train)
	} else {
		lines = append(lines, "learns from "+train, "is judged on "+judge)
	}
	if v.Failed > 0 {
		lines = append(lines, format.Count(v.Failed, "run")+" in a row failed")
	}
	if !v.Next.IsZero() {
		lines = append(lines, "runs next at "+v.Next.Format(time.RFC3339))
	}
	return lines
}
