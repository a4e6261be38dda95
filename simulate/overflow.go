package simulate

import (
	"maps"

	"choir.example/privacy/secagg"
)

// A masked round with steps is void if a group's sum outgrows its ring. Unlike all other outcomes,
// that depends on the updates, so a round's participation does not know it.

// reasonOverflow is why such a round makes no model.
var reasonOverflow = "void: " + secagg.ErrWrapped.Error()

// stageStates returns where the nodes of a round keep their memories, and a function that makes
// these last. Only a round that may wrap pays for a second copy.
func (e *syncEngine) stageStates() (kept *clientStates, commit func()) {
	if len(e.steps) == 0 || !e.trial.masks().On {
		return e.clientStates, func() {}
	}
	kept = &clientStates{byNode: map[int][][]float32{}}
	return kept, func() { maps.Copy(e.clientStates.byNode, kept.byNode) }
}
