package forecast

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
)

// A series without earlier sales is forecast like the node's median series. The model would give it
// the mean of all series, which a best seller dominates.

// smoothPeers fits a sample of the series that are active at the origin.
func (x *Mix) smoothPeers() (peers []totals.Smoothed) {
	const maxPeers = 101
	isActive := func(c totals.Case) bool { return x.table.IsActive(c.Series, c.Step) }
	for _, c := range x.table.Draw(maxPeers, x.origin, x.origin, isActive) {
		peers = append(peers, x.recipe.Smooth(x.table, c.Series, c.Step))
	}
	return peers
}

// typical returns the median forecast for a row's step, and the median of the typical errors. It
// returns false if no series is active.
func (x *Mix) typical(row schemas.Row) (value, scale float64, ok bool) {
	peers := x.peers()
	if len(peers) == 0 {
		return 0, 0, false
	}
	_, step := x.recipe.Locate(x.table, row)
	if step <= x.origin { // move to the same weekday after the origin
		year := x.table.Year()
		step += ((x.origin-step)/year + 1) * year
	}
	values := make([]float64, len(peers))
	scales := make([]float64, len(peers))
	for i, peer := range peers {
		values[i], scales[i] = peer.At(step)
	}
	slices.Sort(values)
	slices.Sort(scales)
	middle := (len(peers) - 1) / 2
	return values[middle], scales[middle], true
}
