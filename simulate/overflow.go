package simulate

import (
	"maps"

	"choir.example/privacy/secagg"
)

// A masked round with an adaptive quantisation grid is void if a group's sum overflows its bit
// width. All other outcomes of a round follow from which nodes participate, and are known in
// advance. An overflow depends on the updates, so it is known only after training.

// reasonOverflow is the reason recorded for a round that is void because a sum overflowed.
var reasonOverflow = "void: " + secagg.ErrWrapped.Error()

// stageStates returns the store in which a round's nodes save their client state, and a function
// that commits that state. If an overflow could void the round, the store is a temporary one, so
// that the new state can be discarded. Otherwise, nodes write directly to the engine's store.
func (e *syncEngine) stageStates() (kept *clientStates, commit func()) {
	if len(e.steps) == 0 || !e.trial.masks().On {
		return e.clientStates, func() {}
	}
	kept = &clientStates{byNode: map[int][][]float32{}}
	return kept, func() { maps.Copy(e.clientStates.byNode, kept.byNode) }
}
