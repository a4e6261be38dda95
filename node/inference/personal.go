package inference

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// The parameter answer of a reply says which model has answered. That of a request can ask for the
// shared one. It is a text, because clients read a reply's parameters as texts.
const (
	answerParameter = "answer"
	sharedAnswer    = "shared"
	personalAnswer  = "personal"
)

// personalAdjuster returns what makes the answer to a request personal, or nil. rows is nil if the
// request has features, which a personal model cannot read.
func (s *Server) personalAdjuster(
	reply *inferReply, req *inferRequest, rows []schemas.Row,
) (func(outputs []float32), error) {
	switch asked := parameter(req.Parameters, answerParameter); asked {
	case nil, personalAnswer:
	case sharedAnswer:
		return nil, nil
	default:
		return nil, fmt.Errorf("parameter answer is %.40q, want shared or personal", fmt.Sprint(asked))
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

// hasOtherReasons reports whether the reply has the shared model's reasons beside a personal
// answer.
func (a *inferReply) hasOtherReasons() bool {
	return a.personal &&
		slices.ContainsFunc(a.outputs, func(o output) bool { return o.Name == predictor.Reasons })
}
