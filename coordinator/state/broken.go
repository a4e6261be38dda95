package state

import (
	"slices"

	"choir.example/privacy/audit"
)

// noteBroken adds a node to j.Broken, so that the job stops inviting it. It does so only for
// incidents which show that the node would corrupt its group's masked sum in every round. The job
// must be a copy that editJob returned.
func (j *Job) noteBroken(node, reason string) {
	i, known := slices.BinarySearch(j.Broken, node)
	if !known && (reason == audit.ReasonWrongMasks || reason == audit.ReasonWrongDealer) {
		j.Broken = slices.Insert(slices.Clone(j.Broken), i, node)
	}
}
