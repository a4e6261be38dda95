package rounds

import (
	"choir.example/fedavg"
	"choir.example/internal/secagg"
)

// adaptSteps adjusts the quantisation step sizes for the next round, based on the values in one
// group's unmasked sum. u.mu must be held.
func (u *unmasking) adaptSteps(group int, sum *fedavg.Sum) error {
	e, err := u.setup.encodingOf(u.round)
	if err != nil {
		return err
	}
	g := &u.round.Masks.Groups[group]
	var weights []uint64
	for _, node := range g.Names(g.Survivors) {
		weights = append(weights, uint64(u.round.Accepted[node].Weight))
	}
	if sum.Tiles != nil {
		u.all.sizes = u.all.sizes.Observe(sum.Tiles, weights)
	}
	u.all.steps = e.NextSteps(u.all.steps, sum, weights)
	return nil
}

// overflowError returns the error that abandons a masked round because a group's sum has
// overflowed. Compressed updates are summed modulo a small number, so large updates can wrap
// around. The round does not continue with the other groups, because that would bias the model by
// dropping the largest updates.
func overflowError(group int) error {
	return &uncountedError{wrapped: true, abandonError: abandonf(
		"group %d: %v because the group's updates have become larger; the next round uses a wider "+
			"range",
		group+1, secagg.ErrWrapped)}
}
