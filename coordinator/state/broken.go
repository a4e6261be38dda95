package state

import (
	"slices"

	"choir.example/privacy/audit"
)

// noteBroken remembers a node whose incident shows that it would spoil its group in every round.
// The job must be a copy that editJob returned.
func (j *Job) noteBroken(node, reason string) {
	i, known := slices.BinarySearch(j.Broken, node)
	if !known && (reason == audit.ReasonWrongMasks || reason == audit.ReasonWrongDealer) {
		j.Broken = slices.Insert(slices.Clone(j.Broken), i, node)
	}
}
