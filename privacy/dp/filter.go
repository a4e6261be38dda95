package dp

// filterOrder returns the index of the one order at which a limit over several jobs is kept.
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
func filterOrder(limit, first *Price) int {
	best, most, of := 0, int64(0), int64(1)
	for i := range limit {
		// room/order > most/of, without a division; 2^53 units are an epsilon of two million
		if room := min(max(limit[i], 0), 1<<53); room*of > most*tenths(i) {
			best, most, of = i, room, tenths(i)
		}
	}
	for distance := range Orders {
		for _, i := range [...]int{best - distance, best + distance} {
			if i >= 0 && i < Orders && bounded(first[i]) && first[i] <= limit[i] {
				return i
			}
		}
	}
	return best
}
