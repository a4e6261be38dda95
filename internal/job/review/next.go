package review

import (
	"fmt"
	"math"
)

// Past is what the next plan of a job follows from.
type Past struct {
	Plan     Plan    // of the last run
	Review   *Review // of the last run that had one; nil if none had
	Winner   int     // index in Review.Models of the model that this run offered for release
	Served   bool    // the last of Review.Models is the release that it had to beat
	Released bool    // the last run's model was released
	Train    Window  // the rows that the served release learnt from
	Ended    int64   // when the run of Review ended, in Unix milliseconds
	// whether the job may train anew, with new statistics; if not, trials only change the window
	Renews bool
	// the ordinary runs since the last trial, and the trials in a row that were not released
	SinceTrial, LostTrials int
	// Review.WindowRows of the last run that was the first or anew, released or not
	AnewRows int64
}

// Next plans a job's next run. If the run is not due yet, it plans a trial or returns false.
func Next(p Past, now int64, due bool) (Plan, bool) {
	switch {
	case p.Review == nil:
		return Plan{Train: p.Train}, due
	case due:
		return Plan{Train: p.Train, Judge: p.judged(p.Train)}, true
	case p.Plan.Trial:
		return Plan{}, false
	}
	plan, ok := p.trial(now)
	plan.Trial, plan.Anew = true, p.Renews
	return plan, ok
}

func (p Past) trial(now int64) (Plan, bool) {
	if band, ok := p.Review.change(p.Review.Models[len(p.Review.Models)-1].Ages); ok {
		w := Window{now, BandEnd(band)}
		return Plan{Train: w, Judge: w, Margin: 10, Why: fmt.Sprintf(
			"the newest %.2g%% of the rows differ from older ones", float64(w.Newest)/1e4)}, true
	}
	return Plan{}, false
}

func (p Past) judged(train Window) Window {
	var all int64
	for _, n := range p.Review.Rows {
		all += n
	}
	rows := min(max(2000, p.Review.WindowRows/8), p.Review.WindowRows)
	if rows >= all {
		return Window{}
	}
	return Window{p.Ended, uint32(max(1e6*rows/all, 1))}
}

func (r *Review) change(ages []Moments) (band int, ok bool) {
	var all, newer Moments
	for _, m := range ages {
		all = all.Plus(m)
	}
	best := 3.5
	for i, m := range ages {
		newer = newer.Plus(m)
		older := Moments{all.Count - newer.Count, all.Sum - newer.Sum, all.Squares - newer.Squares}
		if newer.Count < 30 || older.Count < 30 {
			continue
		}
		z := (newer.Mean() - older.Mean()) /
			math.Sqrt(newer.Variance()/float64(newer.Count)+older.Variance()/float64(older.Count))
		if z > best {
			best, band, ok = z, i, true
		}
	}
	return band, ok
}
