package updatecodec

import (
	"slices"

	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
)

// EvaluationForProtocol returns an evaluation as coordinators of a protocol version read it. Before
// V4 they refuse the remainders of squared errors.
func EvaluationForProtocol(version uint32, judge task.Task, e model.Evaluation) model.Evaluation {
	fine, ok := judge.(interface{ Coarsen(*model.Evaluation) })
	if ok && !protocol.FineSquaredErrors.In(version) {
		e.Sums = slices.Clone(e.Sums)
		fine.Coarsen(&e)
	}
	return e
}
