package rounds

import (
	"choir.example/fedavg"
	"choir.example/privacy/secagg"
)

// adaptSteps adapts the next round's quantisation steps to the sum of one group. u.mu must be held.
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
	u.all.steps = e.NextSteps(u.all.steps, sum, weights)
	return nil
}

// overflowError returns the error that voids a round because a group's sum has overflowed the small
// modulus used for compression. The round does not continue with the other groups, because that
// would drop precisely the largest updates.
func overflowError(group int) error {
	return &uncountedError{wrapped: true, abandonError: abandonf(
		"group %d: %v because the group's updates have become larger; the next round uses the exact "+
			"encoding",
		group+1, secagg.ErrWrapped)}
}
