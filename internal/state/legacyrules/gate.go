package legacyrules

import (
	"fmt"
	"math/big"

	"choir.example/internal/eval"
	"choir.example/model"
	"choir.example/model/task"
)

const (
	million = 1_000_000

	lossFactor       = 5
	copyFactor       = 5
	studentFactor    = 10
	minReferenceLoss = 50_000 // in millionths of a nat
	lossAllowance    = 3      // in nats
)

// Disagreement says that a variant's predictions are too far from the full model's, or returns "".
// distance and gate are in millionths.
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

// ExcessLoss says that a variant's cross entropy is too far above the full model's, or returns "".
func ExcessLoss(labelTask task.Task, full, variant model.Evaluation, gate int64) string {
	metrics := labelTask.Figures()
	hasCrossEntropy := metrics[len(metrics)-1].Key == "loss"
	if gate >= million || !hasCrossEntropy || full.Examples == 0 || variant.Examples == 0 {
		return ""
	}
	variantLoss := meanLoss(variant)
	fullLoss := meanLoss(full)
	limit := big.NewRat(minReferenceLoss, million)
	if fullLoss.Cmp(limit) > 0 {
		limit.Set(fullLoss)
	}
	limit.Mul(limit, big.NewRat(lossFactor*gate, million))
	limit.Add(limit.Add(limit, fullLoss), big.NewRat(lossAllowance, variant.Examples))
	if variantLoss.Cmp(limit) <= 0 {
		return ""
	}
	return fmt.Sprintf("cross entropy %s against %s; the gate allows %s", variantLoss.FloatString(4),
		fullLoss.FloatString(4), limit.FloatString(4))
}

func meanLoss(e model.Evaluation) *big.Rat {
	mean := big.NewRat(e.Loss, e.Examples)
	return mean.Quo(mean, big.NewRat(eval.LossUnit, 1))
}

// Gap says how a metric's value compares with another. Both are in millionths.
func Gap(metric task.Figure, value, other int64) string {
	direction := "higher"
	gap := value - other
	if gap < 0 {
		direction = "lower"
		gap = -gap
	}
	if metric.Lower {
		perMille := gap * 1000 / max(other, 1)
		return fmt.Sprintf("about %d.%d %% %s", perMille/10, perMille%10, direction)
	}
	return fmt.Sprintf("%d.%04d %s", gap/million, gap%million/100, direction)
}

// Decimal formats a value in millionths, truncated to four decimal places.
func Decimal(millionths int64) string {
	return fmt.Sprintf("%d.%04d", millionths/million, max(millionths%million, 0)/100)
}
