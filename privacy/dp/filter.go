package dp

// A Filter is a Rényi filter: it enforces a limit over several jobs at a single Rényi order. One
// Filter can check any number of accounts.
//
// Price.Within accepts any order that fits, which is sound only for prices that were fixed in
// advance. If later jobs depend on earlier results, stopping before the sum exceeds a limit is
// sound only at an order that was fixed before any spending (Feldman and Zrnic 2021, "Individual
// Privacy Accounting via a Rényi Filter").
//
// The filter uses the order at which the limit allows the most Gaussian mechanisms, whose
// divergence is proportional to the order. If the total price of the first job fits only at other
// orders, the filter uses the nearest of those. That price is also known before any spending, and
// this rule lets a job whose epsilon equals the limit run to completion. A Filter uses only integer
// arithmetic.
type Filter struct {
	limit *Price
	best  int // index of the order at which the limit allows the most spending
}

// NewFilter returns the filter for a limit. The limit comes from Budget and must not be modified
// afterwards.
func NewFilter(limit *Price) Filter {
	best, highest, of := 0, int64(0), int64(1)
	for i := range limit {
		// Find the largest ratio of limit to order, by cross-multiplying instead of dividing.
		// Limits are capped at 2^53 units, which is an epsilon of two million.
		if room := min(max(limit[i], 0), 1<<53); room*of > highest*tenths(i) {
			best, highest, of = i, room, tenths(i)
		}
	}
	return Filter{limit, best}
}

// order returns the index of the Rényi order to use for an account whose first job has the given
// price.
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
