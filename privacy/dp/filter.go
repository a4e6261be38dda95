package dp

// A Filter is a Rényi filter: it enforces one privacy limit over several jobs, by checking their
// total cost at a single Rényi order. One Filter can check any number of accounts. It uses only
// integer arithmetic.
//
// By contrast, Price.Within accepts a cost if there is any order at which it is within the budget.
// That check is sound only for costs that were fixed in advance. If later jobs depend on earlier
// results, the order must be chosen before any budget is spent (Feldman and Zrnic 2021, "Individual
// Privacy Accounting via a Rényi Filter").
//
// By default, the filter uses the order α that maximises limit(α)/α. That order allows the most
// Gaussian mechanisms, because their divergence is proportional to α.
//
// An account's first job may exceed the limit at the default order. The filter then uses the
// nearest order at which the job's total cost is within the limit. This lets a job whose epsilon
// equals the limit run to completion. It is sound because the first job's cost is known before any
// budget is spent.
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

// order chooses the Rényi order at which an account's budget is checked, and returns its index.
// `first` is the total privacy cost of the account's first job. The method picks the default order
// (f.best) if that cost is within the limit there. Otherwise it picks the nearest order at which
// the cost is within the limit. If there is no such order, it falls back to the default.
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
