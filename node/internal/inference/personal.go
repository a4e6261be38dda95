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

// PersonalModel adapts a release to the node's rows. Its methods may be called concurrently.
type PersonalModel interface {
	// Adjust converts the release's outputs for the rows into the personal model's.
	Adjust(rows []schemas.Row, outputs []float32)
	// Adapts reports whether Adjust applies to a row, instead of keeping the release's outputs.
	Adapts(row schemas.Row) bool
}

// personalAdjuster returns a function that converts the federated model's outputs into those of the
// personal model. It returns nil if the request should use the federated model.
//
// A personal model needs the individual columns. A request that sends only a "features" tensor
// (`rows` is nil) therefore always uses the federated model. So does a caller without a token,
// because a personal model can reveal the node's rows.
func (s *Server) personalAdjuster(
	reply *inferReply, req *inferRequest, rows []schemas.Row, mix *servedMix, caller access,
	warnings *predictor.Warnings,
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
	h := reply.release.histories
	reply.personal = rows != nil && h.usesLocalSales() && !h.allowStale.Load()
	own := s.personalOf(reply.release, mix)
	if own == nil || rows == nil {
		return nil, nil
	}
	unadapted := countUnadapted(own, rows)
	reply.personal = unadapted < len(rows)
	if reply.personal && unadapted > 0 {
		warnings.AddNote(unadaptedNote)
	}
	return func(outputs []float32) {
		start := time.Now()
		own.Adjust(rows, outputs)
		reply.personalTime += time.Since(start)
	}, nil
}

// unadaptedNote is the warning for personal predictions among which some are the federated model's.
const unadaptedNote = "rows with a category that this node's training rows lack got the " +
	"federated model's prediction"

// countUnadapted returns the number of rows for which a personal model keeps the release's outputs.
func countUnadapted(own PersonalModel, rows []schemas.Row) (n int) {
	for _, row := range rows {
		if !own.Adapts(row) {
			n++
		}
	}
	return n
}

// personalOf returns a release's mix if it has one, or else its personal model. It returns nil if
// the release serves alone.
func (s *Server) personalOf(m *release, mix *servedMix) PersonalModel {
	switch {
	case mix.adjusts():
		return mix
	case mix != nil || s.deps.Personal == nil:
		return nil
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
