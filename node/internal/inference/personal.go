package inference

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// A reply has a parameter named "answer", which states which model made the prediction: "shared"
// for the federated model, or "personal". A request can set the same parameter to "shared" to
// bypass the personal model. The value is a string rather than a boolean, because clients read all
// reply parameters as strings.
const (
	answerParameter = "answer"
	sharedAnswer    = "shared"
	personalAnswer  = "personal"
	baselineAnswer  = "baseline" // also the parameter that requests the baseline's list
)

// personalAdjuster returns a function that converts the federated model's outputs into those of the
// personal model. It returns nil if the request should use the federated model.
//
// A personal model needs the individual columns. A request that sends only a "features" tensor
// (`rows` is nil) therefore always uses the federated model. So does a caller without a token,
// because a personal model can reveal the node's rows.
func (s *Server) personalAdjuster(
	reply *inferReply, req *inferRequest, rows []schemas.Row, mix *servedMix, caller access,
) (func(outputs []float32), error) {
	switch asked := parameter(req.Parameters, answerParameter); asked {
	case nil, personalAnswer:
	case sharedAnswer:
		return nil, nil
	default:
		return nil, fmt.Errorf("the parameter \"answer\" is %.40q; expected shared or personal",
			fmt.Sprint(asked))
	}
	if caller < predictAccess {
		return nil, nil
	}
	reply.personal = rows != nil && reply.release.histories.usesLocalSales()
	adjust := s.adjusterOf(reply.release, mix)
	if adjust == nil || rows == nil {
		return nil, nil
	}
	reply.personal = true
	return func(outputs []float32) {
		start := time.Now()
		adjust(rows, outputs)
		reply.personalTime += time.Since(start)
	}, nil
}

// adjusterOf returns the function that applies a release's mix if it has one, or else its personal
// model. It returns nil if the release serves alone.
func (s *Server) adjusterOf(m *release, mix *servedMix) func([]schemas.Row, []float32) {
	if mix != nil || s.deps.Personal == nil {
		return mix.adjuster()
	}
	return s.deps.Personal(m.model)
}

func (a *inferReply) source() string {
	switch {
	case a.baseline:
		return baselineAnswer
	case a.personal:
		return personalAnswer
	}
	return sharedAnswer
}

// hasOtherReasons reports whether the reply's prediction and its explanation come from different
// models. The "reasons" output always explains the federated model, even if the personal model made
// the prediction.
func (a *inferReply) hasOtherReasons() bool {
	return (a.personal || a.baseline) &&
		slices.ContainsFunc(a.outputs, func(o output) bool { return o.Name == predictor.Reasons })
}
