package inference

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// The "answer" parameter of a reply states whether the federated ("shared") or the personal model
// made the prediction. In a request, it can select the federated model. It is a string because
// clients read all reply parameters as strings.
const (
	answerParameter = "answer"
	sharedAnswer    = "shared"
	personalAnswer  = "personal"
)

// personalAdjuster returns the function that applies the personal model to a request's outputs, or
// nil if the federated model is to be used. The rows argument is nil if the request has the
// "features" tensor instead of columns; a personal model cannot use that tensor.
func (s *Server) personalAdjuster(
	reply *inferReply, req *inferRequest, rows []schemas.Row,
) (func(outputs []float32), error) {
	switch asked := parameter(req.Parameters, answerParameter); asked {
	case nil, personalAnswer:
	case sharedAnswer:
		return nil, nil
	default:
		return nil, fmt.Errorf("the parameter \"answer\" is %.40q; expected shared or personal",
			fmt.Sprint(asked))
	}
	if s.deps.Personal == nil || rows == nil {
		return nil, nil
	}
	adjust := s.deps.Personal(reply.release.model)
	if adjust == nil {
		return nil, nil
	}
	reply.personal = true
	return func(outputs []float32) {
		start := time.Now()
		adjust(rows, outputs)
		reply.personalTime = time.Since(start)
	}, nil
}

func (a *inferReply) source() string {
	if a.personal {
		return personalAnswer
	}
	return sharedAnswer
}

// hasOtherReasons reports whether the reply combines a prediction from the personal model with
// reasons from the federated model.
func (a *inferReply) hasOtherReasons() bool {
	return a.personal &&
		slices.ContainsFunc(a.outputs, func(o output) bool { return o.Name == predictor.Reasons })
}
