// Package gate implements quality gates, which decide whether a variant of a model, such as its
// int8 form, may be released. Each variant has a tolerance (its gate), such as 0.002. The variant
// is compared with the full model in three ways:
//
//   - The task's metric may get worse by at most the tolerance (see task.Task.Within).
//   - The relative increase in cross entropy may be at most 5 times the tolerance.
//   - The two models' predictions must agree: 1 - R² may be at most 5 times the tolerance, or 10
//     times for a student.
//
// The first check alone is not enough for a classifier. Its metric depends only on the ranking of
// rows or on the top class, but nodes serve probabilities. docs/reference/gates.md explains the
// factors 5 and 10.
package gate

import (
	"fmt"
	"math/big"

	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

const (
	// Gate limits and distances between predictions are stored as integers, in millionths.
	million = 1_000_000

	lossFactor = 5
	// copyFactor and studentFactor limit how far a variant's predictions may be from the full
	// model's (see Distance). The limit is the factor times the variant's quality gate. copyFactor
	// applies to int8 and pruned variants, which are approximate copies of the full model.
	// studentFactor is larger, because a student is trained separately and makes errors of its own.
	copyFactor, studentFactor = 5, 10

	// minReferenceLoss is a lower bound on the full model's loss in the cross entropy check, in
	// millionths of a nat. The quality gate limits a variant's increase in cross entropy to a
	// fraction of that loss. Without the bound, the gate would be too strict: a loss of almost 0
	// can double without any noticeable change in the predictions.
	minReferenceLoss = 50_000
	// lossAllowance is an additional tolerance for a variant's total loss over all rows, in nats.
	// It keeps a good variant from failing the quality gate by chance.
	//
	// Suppose that a variant predicts the true probabilities. The probability that its total loss
	// exceeds another model's by 3 nats is then at most e^-3, or 5%, for any number of rows. This
	// follows from applying Markov's inequality to the likelihood ratio.
	lossAllowance = 3
)

// AgreementKey and AgreementTitle identify the agreement metric, which measures how closely a
// variant's predictions match the full model's. It is 1 minus Distance.Unexplained.
const (
	AgreementKey   = "agreement"
	AgreementTitle = "agreement with float32"
)

// Violation describes the limit that the named variant violates, or returns "" if there is none. It
// checks agreement and cross entropy, but not the task's metric. distance is the result of
// Distance.Millionths; if it is 0, agreement is not checked.
func Violation(
	labelTask task.Task, name string, full, variant *model.Evaluation, distance uint32, gate int64,
) string {
	if why := Disagreement(name, distance, gate); why != "" {
		return why
	}
	if full.Examples == 0 || variant.Examples == 0 {
		return ""
	}
	return ExcessLoss(labelTask, meanLoss(full), meanLoss(variant), variant.Examples, gate)
}

// ExcessLoss is the part of Violation that checks cross entropy. The losses are means over at least
// one row, in nats.
func ExcessLoss(labelTask task.Task, fullLoss, variantLoss *big.Rat, rows, gate int64) string {
	if gate >= million || !hasCrossEntropy(labelTask) {
		return ""
	}
	limit := big.NewRat(minReferenceLoss, million)
	if fullLoss.Cmp(limit) > 0 {
		limit.Set(fullLoss)
	}
	limit.Mul(limit, big.NewRat(lossFactor*gate, million))
	limit.Add(limit.Add(limit, fullLoss), big.NewRat(lossAllowance, rows))
	if variantLoss.Cmp(limit) <= 0 {
		return ""
	}
	return fmt.Sprintf("cross entropy %s against %s; the gate allows %s",
		variantLoss.FloatString(4),
		fullLoss.FloatString(4), limit.FloatString(4))
}

// Disagreement is the part of Violation that checks agreement.
func Disagreement(name string, distance uint32, gate int64) string {
	factor := int64(copyFactor)
	if name == model.VariantStudent || name == model.VariantStudentInt8 {
		factor = studentFactor
	}
	limit := max(factor*min(gate, million), 1)
	if int64(distance) <= limit {
		return ""
	}
	return fmt.Sprintf("agreement %s; the gate wants %s", Decimal(million-int64(distance)),
		Decimal(million-limit))
}

// hasCrossEntropy reports whether the quality gate should check the cross entropy for this task. It
// is false for a numeric label, because the task's metric already measures the loss.
func hasCrossEntropy(labelTask task.Task) bool {
	metrics := labelTask.Figures()
	return metrics[len(metrics)-1].Key == "loss"
}

func meanLoss(e *model.Evaluation) *big.Rat {
	mean := big.NewRat(e.Loss, e.Examples)
	return mean.Quo(mean, big.NewRat(eval.LossUnit, 1))
}

// Decimal formats a value in millionths as a decimal number, truncated to four decimal places.
func Decimal(millionths int64) string {
	return fmt.Sprintf("%d.%04d", millionths/million, max(millionths%million, 0)/100)
}

// ValidDistance reports whether distance, in millionths, is within the valid range.
func ValidDistance(distance uint32) bool { return distance <= million }

// Agreement converts the distance between a variant's and the full model's predictions to the
// agreement metric, 1 minus the distance. Both are in millionths. distance must not be 0, because 0
// means that it was not measured.
func Agreement(distance uint32) int64 { return million - int64(distance) }
