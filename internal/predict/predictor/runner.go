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
		return trainer{e}
	}
	return local{task.Outputs(r.task, r.predictor)}
}

// local runs a model in this program.
type local struct{ predictor task.Predictor }

func (l local) begin(*Release) (task.Predictor, func() error) {
	return l.predictor, func() error { return nil }
}

// A release must predict so many synthetic rows before it is served, or as many as have so many
// features.
const (
	selfTestRows     = 256
	selfTestFeatures = 1 << 20
)

func (local) selfTest(r *Release) error {
	rows := min(selfTestRows, max(selfTestFeatures/r.model.Network.Inputs(), 1))
	logits := make([]float32, rows*r.model.Network.Outputs())
	r.predictor.Predict(r.model.Statistics.Synthetic(rows, 1), logits)
	if !model.Finite(logits) {
		return errors.New("its predictions for synthetic rows are not numbers")
	}
	return nil
}

// trainer asks the program that trains a model.
type trainer struct{ external *model.External }

func (t trainer) begin(r *Release) (task.Predictor, func() error) {
	asking := &task.Asking{Ask: t.external.Predict}
	return task.Outputs(r.task, asking), asking.Err
}

// selfTest asks nothing, because a trainer that is down now says nothing about the release.
func (trainer) selfTest(*Release) error { return nil }
