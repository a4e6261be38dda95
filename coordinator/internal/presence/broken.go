package presence

import (
	"fmt"

	"choir.example/internal/reasons"
	"choir.example/internal/state"
)

// markBroken marks the nodes that computed incorrect masks in job j as unable to participate in
// that job. j may be nil.
func (all Statuses) markBroken(j *state.Job) {
	if j == nil {
		return
	}
	for _, node := range j.Broken {
		if one, ok := all[node]; ok {
			one.Unfit, one.Preparing = reasons.Plain(whyBroken(j, node)), false
			all[node] = one
		}
	}
}

// whyBroken explains why a job excludes a node that computed incorrect masks, and how to fix it.
func whyBroken(j *state.Job, node string) string {
	const fault = "the node computes incorrect masks; check its hardware and reinstall choir, then "
	again := fmt.Sprintf("stop and continue job %s", j.Name)
	switch {
	case j.Final != "":
		return fault + "submit a new job"
	case !j.Whole([]string{node}):
		return fault + again + ". The node's fixed set is waiting for it; to proceed without the node, " +
			"revoke it and submit a new job"
	}
	return fault + again
}
