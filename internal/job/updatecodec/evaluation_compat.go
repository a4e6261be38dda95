package updatecodec

import (
	"slices"

	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
)

// EvaluationForProtocol converts an evaluation to the form that the given protocol version
// supports. Version 4 added extra values that make the sum of squared errors more precise, and
// version 7 the marks of task.Reported. Replaying an older log must still reject these values.
func EvaluationForProtocol(version uint32, judge task.Task, e model.Evaluation) model.Evaluation {
	fine, ok := judge.(interface{ Coarsen(*model.Evaluation) })
	if ok && !protocol.FineSquaredErrors.In(version) {
		e.Sums = slices.Clone(e.Sums)
		fine.Coarsen(&e)
	}
	if !protocol.TrainerEvaluations.In(version) {
		return task.WithoutMarks(e)
	}
	return e
}
