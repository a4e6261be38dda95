package updatecodec

import (
	"slices"

	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
)

// EvaluationForProtocol converts an evaluation to the form that coordinators with the given
// protocol version accept. Protocol version 4 added values that record the sum of squared errors
// more precisely. Older coordinators reject those values, so they receive the less precise form.
func EvaluationForProtocol(version uint32, judge task.Task, e model.Evaluation) model.Evaluation {
	fine, ok := judge.(interface{ Coarsen(*model.Evaluation) })
	if ok && !protocol.FineSquaredErrors.In(version) {
		e.Sums = slices.Clone(e.Sums)
		fine.Coarsen(&e)
	}
	return e
}
