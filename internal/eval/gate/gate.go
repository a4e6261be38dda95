// Package gate decides whether a variant of a model, such as its int8 form, may be released. A
// variant has one gate, a share such as .002, from which three limits follow:
//
//   - the label's metric may be worse by the gate, see task.Task.Within;
//   - the cross entropy may rise by five times the gate, as a share;
//   - the agreement with the full model's predictions may fall short by five times the gate, and
//     for a student ten times.
//
// The metric alone sees only the order of the rows or the first class, and nodes serve
// probabilities. docs/reference/gates.md has the reasons for the factors.
//
// Coordinators replay these decisions from their logs. So for given sums, the results of Violation
// must never change.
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
	// int8 and pruned variants are copies of the model. A student learns by itself, so its errors
	// come on top of the model's.
	copyFactor, studentFactor = 5, 10

	// minReferenceLoss is the smallest cross entropy that a rise is a share of, in millionths of a
	// nat. A model that hardly errs can double its own without answering otherwise.
	minReferenceLoss = 50_000
	// lossAllowance is what the sum over all rows may rise beyond the gate, in nat. If a variant's
	// probabilities are the true ones, its sum exceeds any other model's by 3 with a chance of at
	// most e^-3, or 5 %, on any number of rows: Markov's inequality for the likelihood ratio.
	lossAllowance = 3
)

// The key and title of the metric that is 1 less the distance.
const (
	AgreementKey   = "agreement"
	AgreementTitle = "agreement with float32"
)

// Violation describes the limit that the named variant's predictions violate, or returns "". It
// does not check the label's metric. distance is that of Distance.Millionths; 0 is not checked.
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

// hasCrossEntropy is false for a numeric label, whose loss is the metric already.
func hasCrossEntropy(labelTask task.Task) bool {
	metrics := labelTask.Figures()
	return metrics[len(metrics)-1].Key == "loss"
}

func meanLoss(e *model.Evaluation) *big.Rat {
	mean := big.NewRat(e.Loss, e.Examples)
	return mean.Quo(mean, big.NewRat(eval.LossUnit, 1))
}

// decimal writes millionths with four digits after the point, cut off.
func decimal(millionths int64) string {
	return fmt.Sprintf("%d.%04d", millionths/million, millionths%million/100)
}

// ValidDistance reports whether a number can be a distance.
func ValidDistance(distance uint32) bool { return distance <= million }

// Agreement returns the agreement of a known distance, in millionths.
func Agreement(distance uint32) int64 { return million - int64(distance) }
