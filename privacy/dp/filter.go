package dp

// FilterOrder returns the index of the one order at which a limit over several jobs is kept.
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
func FilterOrder(limit, first Price) int {
	best, most := 0, int64(0)
	for i, room := range limit {
		if room > most*tenths(i) { // spares most divisions
			best, most = i, min(room/tenths(i), Infinite/tenths(Orders))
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
