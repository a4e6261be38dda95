package dp

// A Filter is a Rényi filter: it enforces one privacy limit over several jobs, by checking their
// total cost at a single Rényi order. One Filter can check any number of accounts.
//
// Price.Within accepts a cost that is within the budget at any one order. That check is sound only
// for costs that were fixed in advance. If later jobs depend on earlier results, the order must be
// chosen before any budget is spent (Feldman and Zrnic 2021, "Individual Privacy Accounting via a
// Rényi Filter").
//
// By default, the filter uses the order at which the limit allows the most Gaussian mechanisms.
// (Their divergence is proportional to the order.) The total cost of an account's first job may
// exceed the limit at that order. The filter then uses the nearest order at which that cost is
// within the limit, so that a job whose epsilon equals the limit can run to completion. This is
// sound because the first job's cost is also known before any spending. A Filter uses only integer
// arithmetic.
type Filter struct {
	limit *Price
	best  int // index of the default Rényi order: the α for which limit(α)/α is largest
}

// NewFilter returns a Filter that enforces the given privacy limit. Create the limit with the
// Budget function, and do not modify it afterwards.
func NewFilter(limit *Price) Filter {
	best, highest, of := 0, int64(0), int64(1)
	for i := range limit {
		// Find the Rényi order α for which limit(α)/α is largest. The fractions are compared by
		// cross-multiplying. To keep the products within int64, each limit is capped at 2^53, which
		// corresponds to an epsilon of two million.
		if room := min(max(limit[i], 0), 1<<53); room*of > highest*tenths(i) {
			best, highest, of = i, room, tenths(i)
		}
	}
	return Filter{limit, best}
}

// order returns the index of the Rényi order at which an account's budget is checked. The argument
// is the total privacy cost of the account's first job. Among the orders at which that cost is
// within the limit, it picks the one nearest to the default order (f.best). If there is none, it
// picks the default order.
func (f Filter) order(first *Price) int {
	limit, best := f.limit, f.best
	for distance := range Orders {
		for _, i := range [...]int{best - distance, best + distance} {
			if i >= 0 && i < Orders && bounded(first[i]) && first[i] <= limit[i] {
				return i
			}
		}
	}
	return best
}
