package presence

import (
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/reasons"
)

// markBroken makes the nodes that a job has found broken unfit for it. j may be nil.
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

// whyBroken says why a job leaves out a broken node, and the cure.
func whyBroken(j *state.Job, node string) string {
	const fault = "it computes wrong masks; check its hardware and install the program again, then "
	again := fmt.Sprintf("stop and continue job %s", j.Name)
	switch {
	case j.Final != "":
		return fault + "submit a new job"
	case !j.Whole([]string{node}):
		return fault + again + ". Its fixed group waits for it; to go on without it, revoke it and " +
			"submit a new job"
	}
	return fault + again
}
