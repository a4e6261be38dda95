package livemetrics

import (
	"math"
	"math/bits"
	"slices"
	"time"

	"choir.example/internal/data/predictionlog"
)

// Early outcomes are not typical, so a period counts only once it is finished. Some keys never get
// an outcome, such as those of abandoned checkouts. A period with open predictions thus waits as long
// as the log's outcomes have taken; see arrivalSpan. It also needs finishedShare of its outcomes, or
// none must have arrived for quietTime or, if it is mostly open, for abandonedTime.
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

	source        predictionlog.Period
	closedByClass classCounts
	// Unix times
	lastPrediction, firstOutcome, lastOutcome, sumOfArrivals int64
}

func (p loggedPeriod) isUnfinished() bool { return p.Finished.IsZero() }

// summarise returns the log's periods without their scores.
func (j *joinedLog) summarise() []loggedPeriod {
	all := make([]loggedPeriod, len(j.periods))
	for i := range j.outcomes {
		if o := &j.outcomes[i]; !o.repeat {
			all[o.period].add(o, j.classOf(o))
		}
	}
	now := j.table.Now()
	began := now.Unix()
	for _, p := range all {
		if p.Closed > 0 {
			began = min(began, p.firstOutcome)
		}
	}
	span := j.arrivalSpan(all)
	for i, of := range j.periods {
		p := &all[i]
		p.source = of
		p.Day = of.Day
		p.Release = of.Release
		// A new log has not yet shown how late its outcomes are.
		p.setDays(now, latest(of.Day.Add(day), time.Unix(p.firstOutcome, 0).Add(span),
			time.Unix(began, 0).Add(quietTime)))
	}
	return all
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// knownAt returns the Unix time from which a closed prediction had an outcome.
func (o *outcome) knownAt() int64 { return max(o.firstArrived, o.predicted) }

func (p *loggedPeriod) add(o *outcome, class int) {
	p.lastPrediction = max(p.lastPrediction, o.predicted)
	if o.arrived == 0 {
		p.Open++
		return
	}
	at := o.knownAt()
	if p.Closed == 0 || at < p.firstOutcome {
		p.firstOutcome = at
	}
	p.Closed++
	p.lastOutcome = max(p.lastOutcome, at)
	p.sumOfArrivals += at
	p.closedByClass[class]++
	p.Digest += (uint64(o.key) | 1) * (bits.ReverseBytes64(math.Float64bits(o.label)) + uint64(o.arrived))
}

// setDays sets p.Known and p.Finished. Open predictions may get an outcome at least until `expected`.
func (p *loggedPeriod) setDays(now, expected time.Time) {
	if p.Closed == 0 {
		return
	}
	p.Known = dayOf(time.Unix(p.sumOfArrivals/p.Closed, 0))
	if p.Open == 0 {
		p.Finished = p.Known
		return
	}
	end := p.Known
	if p.Open > p.Closed {
		end = time.Unix(p.lastOutcome, 0).Add(abandonedTime)
	} else if float64(p.Closed) < finishedShare*float64(p.Open+p.Closed) {
		end = time.Unix(p.lastOutcome, 0).Add(quietTime)
	}
	if end = latest(end, expected); !now.Before(end) {
		p.Finished = dayOf(end)
	}
}
