package predictor

import (
	"errors"

	"choir.example/model"
	"choir.example/model/task"
)

// runner computes the outputs of a release's model: this program, or the model's trainer.
type runner interface {
	// begin returns the predictor for one question, and a function that says whether it has failed.
	begin(r *Release) (p task.Predictor, failure func() error)
	selfTest(r *Release) error
}

func runnerOf(r *Release) runner {
	if e := r.model.External; e != nil {
		return trainerRunner{e}
	}
	return localRunner{task.Outputs(r.task, r.predictor)}
}

// localRunner runs a model in this program.
type localRunner struct{ predictor task.Predictor }

func (l localRunner) begin(*Release) (task.Predictor, func() error) {
	return l.predictor, func() error { return nil }
}

// A release must predict so many synthetic rows before it is served, or as many as have so many
// features.
const (
	selfTestRows     = 256
	selfTestFeatures = 1 << 20
)

func (localRunner) selfTest(r *Release) error {
	rows := min(selfTestRows, max(selfTestFeatures/r.model.Network.Inputs(), 1))
	logits := make([]float32, rows*r.model.Network.Outputs())
	r.predictor.Predict(r.model.Statistics.Synthetic(rows, 1), logits)
	if !model.Finite(logits) {
		return errors.New("its predictions for synthetic rows are not numbers")
	}
	return nil
}

// trainerRunner asks the program that trains a model.
type trainerRunner struct{ external *model.External }

func (t trainerRunner) begin(r *Release) (task.Predictor, func() error) {
	remote := &task.Asking{Ask: t.external.Predict}
	return task.Outputs(r.task, remote), remote.Err
}

// selfTest asks nothing, because a trainer that is down now says nothing about the release.
func (trainerRunner) selfTest(*Release) error { return nil }
