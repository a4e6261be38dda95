package simulate

import (
	"maps"

	"choir.example/internal/secagg"
)

// With an adaptive quantisation grid, the sum of a group's masked updates can overflow the
// available bits. The round is then void and produces no model. An overflow depends on the values
// of the updates, so the simulator can detect it only after training. In contrast, other round
// failures depend only on which nodes participate, and are known before training.

// reasonOverflow is the reason recorded for a round that is void because a sum overflowed.
var reasonOverflow = "void: " + secagg.ErrWrapped.Error()

// stageStates returns the store in which nodes save their strategy state during a round, and a
// function that makes the saved state permanent. The store is normally the engine's permanent one.
// If a masked sum could overflow and make the round void, the store is temporary, so that the
// round's state can be discarded. It is also temporary if a snapshot shares the permanent state.
func (e *syncEngine) stageStates() (kept *clientStates, commit func()) {
	if !e.trial.masks().On && !e.trial.holdsSnapshots() {
		return e.clientStates, func() {}
	}
	kept = &clientStates{byNode: map[int][][]float32{}}
	return kept, func() { maps.Copy(e.clientStates.byNode, kept.byNode) }
}
