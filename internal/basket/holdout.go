package basket

import (
	"math"
	"slices"
	"sort"
)

// A log holds out the newest tenth of its baskets, up to maxHeldOut. A personal log holds out one.
const heldOutShare, maxHeldOut = 10, 1000

// holdout selects the baskets after a time, and a share of those at that time.
type holdout struct{ time, share float64 }

func (h holdout) has(customer, time float64) bool {
	return time > h.time || time == h.time && float64(mix(uint64(customer))>>11) < h.share*(1<<53)
}

// reserves reports whether a customer's held-out baskets are kept for Recommender.TestUnseen. A
// table with a test split reserves half of the customers, which costs no training baskets.
func (l *Log) reserves(customer float64) bool {
	return l.testSplit && !l.isPersonal() && mix(uint64(customer))&1 == 1
}

// holdout returns the baskets to hold out. The oldest never are. Baskets with the same time stay
// together, unless that would more than double their number, as with monthly dates.
func (l *Log) holdout() holdout {
	times := l.sortedTimes()
	n, wanted := len(times), min(len(times)/heldOutShare, l.maxHeldOut())
	if l.isPersonal() && n > 1 {
		wanted = 1
	}
	if wanted == 0 {
		return holdout{time: math.Inf(1)}
	}
	time := times[n-wanted]
	first := sort.SearchFloat64s(times, time)
	end := sort.Search(n, func(i int) bool { return times[i] > time })
	switch {
	case first == 0:
		return holdout{time, 0}
	case n-first > 2*wanted:
		return holdout{time, float64(wanted-(n-end)) / float64(end-first)}
	}
	return holdout{time, 1}
}

func (l *Log) maxHeldOut() int {
	if l.events != nil {
		return maxHeldOutEvents
	}
	return maxHeldOut
}

// sortedTimes returns the times of the baskets or events that are not reserved for tests.
func (l *Log) sortedTimes() (times []float64) {
	for _, b := range l.baskets {
		if b.use != Test {
			times = append(times, b.time())
		}
	}
	if l.events != nil {
		times = make([]float64, 0, l.Len())
		for _, e := range l.events.withItems {
			if e.use != Test {
				times = append(times, e.time)
			}
		}
	}
	slices.Sort(times)
	return times
}
