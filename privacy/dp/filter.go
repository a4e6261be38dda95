package dp

// A Filter keeps a limit over several jobs at one order. It serves any number of accounts.
//
// Price.Within takes whichever order fits, which is sound only for prices that were fixed in
// advance. If later jobs depend on earlier results, stopping before the sum passes a limit is sound
// at an order that was fixed before the spending (Feldman and Zrnic 2021, "Individual Privacy
// Accounting via a Rényi Filter").
//
// The order is the one at which the limit admits the most Gaussian noise, whose divergence is
// proportional to the order. If the whole price of the first job fits only at other orders, it is
// the nearest of those: that price is also known before anything is spent, and a job whose epsilon
// equals the limit can then run to its end. It uses only integers.
type Filter struct {
	limit *Price
	best  int // index of the order that admits most
}

// NewFilter returns the filter of a limit, which comes from Budget and must not change.
func NewFilter(limit *Price) Filter {
	best, highest, of := 0, int64(0), int64(1)
	for i := range limit {
		// room/order > most/of, without a division; 2^53 units are an epsilon of two million
		if room := min(max(limit[i], 0), 1<<53); room*of > highest*tenths(i) {
			best, highest, of = i, room, tenths(i)
		}
	}
	return Filter{limit, best}
}

// order returns the index of the order for an account with that first job.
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
