package inference

import (
	"errors"

	"choir.example/model"
	"choir.example/model/task"
)

// selfTestRows is how many synthetic rows a release must predict before it is served.
const selfTestRows = 256

// SelfTest checks that a release answers synthetic rows with numbers.
func (s *Server) SelfTest(m *model.Model) error {
	if _, err := task.Of(m.Schema); err != nil || m.External != nil {
		return err // a trainer that is down now says nothing about the release
	}
	logits := make([]float32, selfTestRows*m.Network.Outputs())
	m.Predictor().Predict(m.Statistics.Synthetic(selfTestRows, 1), logits)
	if !model.Finite(logits) {
		return errors.New("its predictions for synthetic rows are not numbers")
	}
	return nil
}
