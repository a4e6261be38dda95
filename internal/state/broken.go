package state

import (
	"slices"

	"choir.example/privacy/audit"
)

// noteBroken adds a node to j.Broken, so that the job stops inviting it. The node is added only if
// the incident's reason shows that it would corrupt its group's masked sum in every round. The job
// must be a copy that editJob returned.
func (j *Job) noteBroken(node, reason string) {
	i, known := slices.BinarySearch(j.Broken, node)
	if !known && (reason == audit.ReasonWrongMasks || reason == audit.ReasonWrongDealer) {
		j.Broken = slices.Insert(slices.Clone(j.Broken), i, node)
	}
}
