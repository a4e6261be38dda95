package simulate

import (
	"maps"

	"choir.example/privacy/secagg"
)

// With an adaptive quantisation grid, the sum of a group's masked updates can overflow the
// available bits. The round is then void and produces no model. Every other outcome of a round
// depends only on which nodes participate, so the simulator knows it in advance. An overflow
// depends on the values of the updates, so it is known only after training.

// reasonOverflow is the reason recorded for a round that is void because a sum overflowed.
var reasonOverflow = "void: " + secagg.ErrWrapped.Error()

// stageStates returns the store in which nodes save their strategy state during a round, and a
// function that makes the saved state permanent. If the round could become void because a masked
// sum overflows, the store is temporary, so that the new state can be discarded. Otherwise, nodes
// write directly to the engine's permanent store.
func (e *syncEngine) stageStates() (kept *clientStates, commit func()) {
	if len(e.steps) == 0 || !e.trial.masks().On {
		return e.clientStates, func() {}
	}
	kept = &clientStates{byNode: map[int][][]float32{}}
	return kept, func() { maps.Copy(e.clientStates.byNode, kept.byNode) }
}
