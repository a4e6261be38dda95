// Package gate implements quality gates, which decide whether a variant of a model, such as its
// int8 form, may be released. Each variant has one gate value, a fraction such as 0.002, which sets
// three limits:
//
//   - the task's metric may be worse by at most the gate (see task.Task.Within);
//   - the relative increase in cross entropy may be at most five times the gate;
//   - the agreement (R²) with the full model's predictions may be below 1 by at most five times the
//     gate, or ten times for a student.
//
// A classifier's metric is not enough, because it depends only on the ranking of rows or on the top
// class, whereas nodes serve probabilities. docs/reference/gates.md explains the factors.
//
// Coordinators repeat these decisions when they replay the Raft log, so the result of Violation for
// given arguments must never change.
package gate

import (
	"fmt"
	"math/big"

	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

const (
	million = 1_000_000 // gates and distances are in millionths

	lossFactor = 5
	// A variant's distance from the full model (see Distance) may be at most its gate times one of
	// these factors. int8 and pruned variants are approximate copies of the full model. A student
	// is trained separately, so its errors add to those of the full model and it gets a wider
	// limit.
	copyFactor, studentFactor = 5, 10

	// minReferenceLoss is the smallest cross entropy that a relative increase is measured against,
	// in millionths of a nat. A floor is needed because a loss of almost 0 can double without any
	// noticeable change in the predictions.
	minReferenceLoss = 50_000
	// lossAllowance is an additional tolerance for the total loss over all rows, in nats. It keeps
	// a good variant from failing by chance. Even a variant that predicts the true probabilities
	// can have a total loss 3 nats above another model's, but with a probability of at most e^-3 (5
	// %), for any number of rows. This follows from Markov's inequality for the likelihood ratio.
	lossAllowance = 3
)

// AgreementKey and AgreementTitle identify the agreement metric, which is 1 minus the distance.
const (
	AgreementKey   = "agreement"
	AgreementTitle = "agreement with float32"
)

// Violation describes the limit that the named variant violates, or returns "" if there is none. It
// checks agreement and cross entropy, but not the task's metric. distance is the result of
// Distance.Millionths; if it is 0, agreement is not checked.
//
// The returned text is stored in the replicated state and must not be reworded.
func Violation(
	labelTask task.Task, name string, full, variant *model.Evaluation, distance uint32, gate int64,
) string {
	if gate >= million {
		return ""
	}
	factor := int64(copyFactor)
	if name == model.VariantStudent || name == model.VariantStudentInt8 {
		factor = studentFactor
	}
	if limit := max(factor*gate, 1); int64(distance) > limit {
		return fmt.Sprintf("agreement %s; the gate wants %s", decimal(million-int64(distance)),
			decimal(million-limit))
	}
	if !hasCrossEntropy(labelTask) || full.Examples == 0 || variant.Examples == 0 {
		return ""
	}
	variantLoss, fullLoss := meanLoss(variant), meanLoss(full)
	limit := big.NewRat(minReferenceLoss, million)
	if fullLoss.Cmp(limit) > 0 {
		limit.Set(fullLoss)
	}
	limit.Mul(limit, big.NewRat(lossFactor*gate, million))
	limit.Add(limit.Add(limit, fullLoss), big.NewRat(lossAllowance, variant.Examples))
	if variantLoss.Cmp(limit) <= 0 {
		return ""
	}
	return fmt.Sprintf("cross entropy %s against %s; the gate allows %s",
		variantLoss.FloatString(4),
		fullLoss.FloatString(4), limit.FloatString(4))
}

// hasCrossEntropy reports whether the task has a cross entropy to check. It is false for a numeric
// label, whose metric already measures its loss.
func hasCrossEntropy(labelTask task.Task) bool {
	metrics := labelTask.Figures()
	return metrics[len(metrics)-1].Key == "loss"
}

func meanLoss(e *model.Evaluation) *big.Rat {
	mean := big.NewRat(e.Loss, e.Examples)
	return mean.Quo(mean, big.NewRat(eval.LossUnit, 1))
}

// decimal formats a value in millionths as a decimal number, truncated to four decimal places.
func decimal(millionths int64) string {
	return fmt.Sprintf("%d.%04d", millionths/million, millionths%million/100)
}

// ValidDistance reports whether distance, in millionths, is within the valid range.
func ValidDistance(distance uint32) bool { return distance <= million }

// Agreement returns 1 minus the distance, in millionths. distance must not be 0, which means
// unknown.
func Agreement(distance uint32) int64 { return million - int64(distance) }
