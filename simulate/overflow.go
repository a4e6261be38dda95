package simulate

import (
	"maps"

	"choir.example/privacy/secagg"
)

// A masked round that uses adaptive grid steps is void if a group's sum overflows its modulus.
// Unlike all other outcomes, this depends on the updates, so it cannot be determined in advance
// from the round's participation.

// reasonOverflow is the reason recorded for a round that is void because a sum overflowed.
var reasonOverflow = "void: " + secagg.ErrWrapped.Error()

// stageStates returns the place where a round's nodes store their client state, and a function that
// commits that state. State is staged in a second copy only if the round can be voided by an
// overflow.
func (e *syncEngine) stageStates() (kept *clientStates, commit func()) {
	if len(e.steps) == 0 || !e.trial.masks().On {
		return e.clientStates, func() {}
	}
	kept = &clientStates{byNode: map[int][][]float32{}}
	return kept, func() { maps.Copy(e.clientStates.byNode, kept.byNode) }
}
