package predictor

import (
	"errors"

	"choir.example/model"
	"choir.example/model/task"
)

// runner computes the outputs of a release's model, either in this process or in an external
// trainer.
type runner interface {
	// begin returns the predictor for one request, and a function that returns the predictor's
	// error, if any.
	begin(r *Release) (p task.Predictor, failure func() error)
	selfTest(r *Release) error
}

func runnerOf(r *Release) runner {
	if e := r.model.External; e != nil {
		return trainerRunner{e}
	}
	return localRunner{task.Outputs(r.task, r.predictor)}
}

// localRunner runs a model in this process.
type localRunner struct{ predictor task.Predictor }

func (l localRunner) begin(*Release) (task.Predictor, func() error) {
	return l.predictor, func() error { return nil }
}

// Before a release is served, it is tested on selfTestRows synthetic rows. Fewer rows are used if
// they would have more than selfTestFeatures features in total.
const (
	selfTestRows     = 256
	selfTestFeatures = 1 << 20
)

func (localRunner) selfTest(r *Release) error {
	rows := min(selfTestRows, max(selfTestFeatures/r.model.Network.Inputs(), 1))
	logits := make([]float32, rows*r.model.Network.Outputs())
	r.predictor.Predict(r.model.Statistics.Synthetic(rows, 1), logits)
	if !model.Finite(logits) {
		return errors.New("the model predicts NaN or infinite values for synthetic test rows")
	}
	return nil
}

// trainerRunner requests predictions from the model's external trainer.
type trainerRunner struct{ external *model.External }

func (t trainerRunner) begin(r *Release) (task.Predictor, func() error) {
	remote := &task.Asking{Ask: t.external.Predict}
	return task.Outputs(r.task, remote), remote.Err
}

// selfTest does nothing for an external trainer. A test could fail merely because the trainer is
// unavailable, even if the release is intact.
func (trainerRunner) selfTest(*Release) error { return nil }
