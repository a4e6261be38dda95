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
	var times []float64
	for _, b := range l.baskets {
		if b.use != Test {
			times = append(times, b.time())
		}
	}
	slices.Sort(times)
	n, wanted := len(times), min(len(times)/heldOutShare, maxHeldOut)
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
