package livemetrics

import (
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// lateShare is the fraction of a class's outcomes that a live metric may lack.
const lateShare = .02

// classCounts counts the false and true outcomes of a boolean label. Other labels have one class.
type classCounts [2]int64

func (j *joinedLog) classOf(o *outcome) int {
	if j.table.Schema().LabelColumn().Kind == schemas.Boolean && o.label > .5 {
		return 1
	}
	return 0
}

// arrivalSpan returns how long a period's outcomes keep arriving, except for lateShare of each class.
// It counts from the period's first outcome, so that a gap between imports does not lengthen it.
// `periods` is parallel to j.periods.
func (j *joinedLog) arrivalSpan(periods []loggedPeriod) time.Duration {
	now := j.table.Now().Unix()
	daysBetween := func(from, to int64) int {
		return int(min(max(to-from, 0)/int64(day/time.Second), retentionDays))
	}
	// Only the periods that are old enough can show a long delay, so only they count towards its rate.
	var observed [retentionDays + 1]int64
	for _, p := range periods {
		if p.Closed > 0 {
			for d := range daysBetween(p.firstOutcome, now) + 1 {
				observed[d] += p.Open + p.Closed
			}
		}
	}
	var rates [len(classCounts{})][len(observed)]float64
	for i := range j.outcomes {
		if o := &j.outcomes[i]; !o.repeat && o.arrived != 0 {
			d := daysBetween(periods[o.period].firstOutcome, min(o.knownAt(), now))
			rates[j.classOf(o)][d] += 1 / float64(observed[d])
		}
	}
	last := max(lastDay(rates[0][:]), lastDay(rates[1][:]))
	if last == 0 {
		return 0
	}
	return time.Duration(last+1) * day
}

// lastDay returns the first day after which at most lateShare of the outcomes arrive.
func lastDay(rates []float64) int {
	var total, late float64
	for _, rate := range rates {
		total += rate
	}
	for d, rate := range slices.Backward(rates) {
		if late += rate; late > lateShare*total {
			return d
		}
	}
	return 0
}

// withdrawIncomplete removes the points that lack more outcomes than expected. They cannot be
// corrected, because the difference would reveal the few late rows.
func (h *history) withdrawIncomplete() {
	current := map[string]classCounts{}
	for _, p := range h.Log.Periods {
		current[p.source.Prefix()] = p.closedByClass
	}
	h.Points = slices.DeleteFunc(slices.Clone(h.Points), func(f point) bool {
		var all, late classCounts
		for id, reported := range f.Unclosed {
			for class, n := range current[id] {
				all[class] += n
				late[class] += n - reported[class]
			}
		}
		// The margin is wider than lateShare, so that chance rarely removes a point.
		const margin = 3 * lateShare
		return float64(late[0]) > margin*float64(all[0]) || float64(late[1]) > margin*float64(all[1])
	})
}
