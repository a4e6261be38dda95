package updatecodec

import (
	"slices"

	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
)

// EvaluationForProtocol converts an evaluation to the form that coordinators with the given
// protocol version accept. Before protocol version 4, coordinators reject the extra sums that
// record squared errors more precisely.
func EvaluationForProtocol(version uint32, judge task.Task, e model.Evaluation) model.Evaluation {
	fine, ok := judge.(interface{ Coarsen(*model.Evaluation) })
	if ok && !protocol.FineSquaredErrors.In(version) {
		e.Sums = slices.Clone(e.Sums)
		fine.Coarsen(&e)
	}
	return e
}
