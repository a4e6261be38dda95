package releasegate

import (
	"fmt"
	"math/big"

	"choir.example/internal/eval/difference"
	"choir.example/internal/eval/gate"
	"choir.example/model/task"
)

// whyWithheld returns why a variant fails its quality gate, or "" if it passes; see package gate.
func (e Evidence) whyWithheld(v Variant) string {
	float := e.own()
	metric := e.Task.Figures()[0]
	own := v.Primary(e.Task)
	switch {
	case min(v.Nodes, float.Nodes) < int64(e.MinNodes):
		return fmt.Sprintf("fewer nodes have validation examples than the minimum cohort of %d",
			e.MinNodes)
	case within(e.Task, float, v.Score, v.Gate):
	case own == task.Unknown:
		return fmt.Sprintf("evaluated on examples of one class: no %s to hold against the gate",
			metric.Title)
	case v.IsEstimate:
		return fmt.Sprintf("within nodes, its %s is %s than that of float32; the gate is %s", metric.Title,
			e.gap(metric, own, float.Primary(e.Task)), gate.Decimal(v.Gate))
	default:
		return fmt.Sprintf("%s %s, and float32 has %s; the gate is %s", metric.Title, gate.Decimal(own),
			gate.Decimal(float.Primary(e.Task)), gate.Decimal(v.Gate))
	}

	if !e.ChecksPredictions {
		return ""
	}
	if !v.IsEstimate {
		return gate.Violation(e.Task, v.Name, &float.Sums, &v.Sums, v.Distance, v.Gate)
	}
	disagreement := gate.Disagreement(v.Name, v.Distance, v.Gate)
	excess := gate.ExcessLoss(e.Task, big.NewRat(float.Loss, 1e6), big.NewRat(v.Loss, 1e6), v.Rows, v.Gate)
	switch {
	case disagreement != "" && e.HidesFigures:
		return "its predictions differ from those of float32 by more than the gate allows"
	case disagreement != "":
		return disagreement
	case excess != "":
		return "within nodes, its cross entropy exceeds that of float32 by more than the gate allows"
	}
	return ""
}

// within reports whether a model's primary metric is at most ppm millionths worse than the
// reference's; see task.Task.Within.
func within(t task.Task, reference, other Score, ppm int64) bool {
	if !reference.IsEstimate {
		return t.Within(&reference.Sums, &other.Sums, ppm)
	}
	before := reference.Primary(t)
	after := other.Primary(t)
	switch {
	case before == task.Unknown || after == task.Unknown:
		return false
	case t.Figures()[0].Lower:
		limit := new(big.Int).Mul(big.NewInt(before), big.NewInt(1e6+ppm))
		return big.NewInt(after*1e6).Cmp(limit) <= 0
	}
	return before-after <= ppm
}

// gap says how an estimated metric compares with another: by how much, if that may be shown.
func (e Evidence) gap(metric task.Figure, value, other int64) string {
	switch {
	case !e.HidesFigures:
		return difference.Gap(metric, value, other)
	case value < other:
		return "lower"
	case value > other:
		return "higher"
	}
	return "no lower"
}
