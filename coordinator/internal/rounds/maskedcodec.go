package rounds

import (
	"choir.example/fedavg"
	"choir.example/privacy/secagg"
)

// adaptSteps lets the next round's steps follow the sum of a group. The caller holds mu.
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

// overflowError voids a round in which a group's sum outgrew its narrow ring. To go on with the
// other groups would leave out just the largest updates.
func overflowError(group int) error {
	return &uncountedError{wrapped: true, abandonError: abandonf(
		"group %d: %v, as its updates grew; the next round is exact", group+1, secagg.ErrWrapped)}
}
