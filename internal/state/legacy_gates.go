package state

import (
	"fmt"
	"math/big"

	"choir.example/internal/protocol"
	"choir.example/internal/state/legacyrules"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Before protocol 8, Apply checks each variant's quality gate. These rules and their sentences must
// never change; see package legacyrules.

// legacyGate returns why a variant fails its quality gate, or "" if it is published.
func (t *transition) legacyGate(
	j *Job, spec *choirv1.JobSpec, name string, float, own Evaluation,
) string {
	ppm, _ := Gate(spec, name) // newVariant rejects an unknown name
	labelTask := j.task()
	if within(labelTask, float, own, ppm) {
		if !spec.GateAnswers {
			return ""
		}
		return violation(labelTask, name, float, own, ppm)
	}
	title := labelTask.Figures()[0].Title
	switch first := own.primaryMetric(labelTask); {
	case own.Nodes == 0 && j.Declared().NodesEvaluate:
		return fmt.Sprintf("fewer nodes have validation examples than the minimum cohort of %d",
			spec.MinimumCohort)
	case first == task.Unknown:
		return fmt.Sprintf("evaluated on examples of one class: no %s to hold against the gate", title)
	case own.estimate:
		return fmt.Sprintf("within nodes, its %s is %s than that of float32; the gate is %s", title,
			gap(labelTask, own, float), legacyrules.Decimal(ppm))
	default:
		return t.gateReason(title, first, float.primaryMetric(labelTask), ppm)
	}
}

// within is task.Task.Within for evaluations, which may be estimates.
func within(labelTask task.Task, reference, variant Evaluation, ppm int64) bool {
	if !reference.estimate {
		return labelTask.Within(new(reference.counts()), new(variant.counts()), ppm)
	}
	before, after := reference.primaryMetric(labelTask), variant.primaryMetric(labelTask)
	switch {
	case before == task.Unknown || after == task.Unknown:
		return false
	case labelTask.Figures()[0].Lower:
		limit := new(big.Int).Mul(big.NewInt(before), big.NewInt(1e6+ppm))
		return big.NewInt(after*1e6).Cmp(limit) <= 0
	}
	return before-after <= ppm
}

// violation checks a variant's agreement with float32, and its cross entropy.
func violation(labelTask task.Task, name string, float, own Evaluation, ppm int64) string {
	if why := legacyrules.Disagreement(name, own.Distance, ppm); why != "" {
		return why
	}
	why := legacyrules.ExcessLoss(labelTask, float.counts(), own.counts(), ppm)
	if why != "" && own.estimate {
		return "within nodes, its cross entropy exceeds that of float32 by more than the gate allows"
	}
	return why
}

// gateReason explains why a variant failed its quality gate.
func (t *transition) gateReason(metric string, own, float, ppm int64) string {
	if !protocol.AllLabelKinds.In(t.Speaks()) {
		return fmt.Sprintf("%s %d millionths against %d of float32, the gate is %d", metric, own,
			float, ppm)
	}
	return fmt.Sprintf("%s %s, and float32 has %s; the gate is %s", metric, legacyrules.Decimal(own),
		legacyrules.Decimal(float), legacyrules.Decimal(ppm))
}

// gap says how the primary metric of an estimate compares with another's.
func gap(labelTask task.Task, e, other Evaluation) string {
	return legacyrules.Gap(labelTask.Figures()[0], e.primaryMetric(labelTask),
		other.primaryMetric(labelTask))
}
