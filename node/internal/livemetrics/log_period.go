package livemetrics

import (
	"math"
	"math/bits"
	"time"

	"choir.example/internal/data/predictionlog"
)

// Early outcomes are not typical, so a period raises alerts and is reported only once it is finished.
// That needs finishedShare of its outcomes. Some keys never get one, such as those of abandoned
// checkouts, so a period also finishes when no outcome has arrived for quietTime or, if it is mostly
// open, for abandonedTime.
const (
	finishedShare            = .9
	quietTime, abandonedTime = 3 * day, 14 * day
)

// loggedPeriod holds the scores of the predictions that one release made on one day. They are not
// grouped by the day of the outcome, because each class has its own delay.
type loggedPeriod struct {
	Period
	Open   int64 `json:"open"`
	Closed int64 `json:"closed"`
	// Known is the day on which the outcomes arrived, on average.
	Known    time.Time `json:"known,omitzero"`
	Finished time.Time `json:"finished,omitzero"` // zero while the period is not finished
	// Digest changes with the outcomes and their rows. Scoring is slow, so it is repeated only then.
	Digest uint64 `json:"digest,omitempty"`

	source                                     predictionlog.Period
	lastPrediction, lastOutcome, sumOfArrivals int64 // Unix times
}

func (p loggedPeriod) isMostlyOpen() bool { return p.Open > p.Closed && p.Finished.IsZero() }

// summarise returns the log's periods without their scores.
func (j *joinedLog) summarise() []loggedPeriod {
	all := make([]loggedPeriod, len(j.periods))
	for i := range j.outcomes {
		if o := &j.outcomes[i]; !o.repeat {
			all[o.period].add(o)
		}
	}
	for i, of := range j.periods {
		all[i].source, all[i].Day, all[i].Release = of, of.Day, of.Release
		all[i].setDays(j.table.Now())
	}
	return all
}

func (p *loggedPeriod) add(o *outcome) {
	p.lastPrediction = max(p.lastPrediction, o.predicted)
	if o.arrived == 0 {
		p.Open++
		return
	}
	at := max(o.firstArrived, o.predicted)
	p.Closed, p.lastOutcome, p.sumOfArrivals = p.Closed+1, max(p.lastOutcome, at), p.sumOfArrivals+at
	p.Digest += (uint64(o.key) | 1) * (bits.ReverseBytes64(math.Float64bits(o.label)) + uint64(o.arrived))
}

func (p *loggedPeriod) setDays(now time.Time) {
	if p.Closed == 0 {
		return
	}
	p.Known = dayOf(time.Unix(p.sumOfArrivals/p.Closed, 0))
	quiet := time.Unix(p.lastOutcome, 0).Add(quietTime)
	if p.isMostlyOpen() {
		quiet = time.Unix(p.lastOutcome, 0).Add(abandonedTime)
	}
	switch {
	case float64(p.Closed) >= finishedShare*float64(p.Open+p.Closed):
		p.Finished = p.Known
	case now.After(quiet):
		p.Finished = dayOf(quiet)
	}
}
