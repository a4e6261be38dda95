package eval

import (
	"math"
	"math/big"

	"choir.example/internal/job/trainermetrics"
)

// Bins is the number of bins of a score histogram.
const Bins = 1024

// LossUnit is one nat in the fixed point of Evaluation.Loss.
const LossUnit = 1 << 20

// MaxCrossEntropy caps the loss that one example adds to an Evaluation, in nat.
const MaxCrossEntropy = 64

// Evaluation is how well a model does on some examples, in integers that add up exactly over nodes.
// The histograms count the logits of positive and negative examples by Bin. They are nil without
// examples, and for models with several classes. A logit that is NaN counts as infinitely wrong, so
// that a model with invalid outputs never looks better for it.
type Evaluation struct {
	Examples int64 // at least 0; the sum of the histograms
	Correct  int64 // examples whose class the model names
	Loss     int64 // sum of cross entropies in 2^-20 nat, each at most 64 nat
	// examples with label 1 in each of the Bins, lowest logits first; or nil
	Positives []int64
	Negatives []int64 // the same for label 0
	// what else the label's task counts, see model/task; or nil. Each example adds at most 2^26 to a
	// sum.
	Sums []int64
	// metrics that a trainer reports under names of its own; or nil
	Reported []trainermetrics.Metric
}

// Bin is the bin of a logit in a score histogram. There are Bins equal bins for z/(1+|z|), which
// lies in (-1, 1). In terms of z, bins are 1/512 wide around 0 and (1+|z|)²/512 elsewhere; half of
// them cover |z| < 1, and the outermost start at ±511. Equal bins of z would not do: the logits of
// a model that has hardly learnt all lie within a tenth, and for other models most bins would be
// empty. As one addition and one division suffice, every processor gives the same bits, unlike for
// a logistic function. z must not be NaN.
func Bin(z float64) int {
	z = min(max(z, -math.MaxFloat32), math.MaxFloat32) // ∞/∞ is no number
	squashed := z / (1 + math.Abs(z))
	return int(min((squashed+1)*(Bins/2), Bins-1))
}

// Measure evaluates logits against the targets y. Only a single logit per example gives histograms.
func Measure(logits []float32, classes int, y []float32) (e Evaluation) {
	if len(y) == 0 {
		return e
	}
	if classes == 1 {
		e.Positives, e.Negatives = make([]int64, Bins), make([]int64, Bins)
	}
	for i, target := range y {
		e.count(logits[i*classes:(i+1)*classes], target)
	}
	return e
}

// Reported returns the sums of examples that another program measured, with their mean loss.
func Reported(examples, correct int, loss float64) Evaluation {
	return Evaluation{Examples: int64(examples), Correct: int64(correct),
		Loss: int64(min(loss, MaxCrossEntropy) * LossUnit * float64(examples))}
}

// count adds one row.
func (e *Evaluation) count(logits []float32, target float32) {
	e.Examples++
	loss := CrossEntropy(logits, target)
	if !math.IsNaN(loss) && Correct(logits, target) {
		e.Correct++
	}
	e.Loss += int64(math.RoundToEven(CapLoss(loss, MaxCrossEntropy) * LossUnit))
	if len(logits) > 1 {
		return
	}
	z, positive, histogram := float64(logits[0]), target > 0.5, e.Negatives
	if positive {
		histogram = e.Positives
	}
	if math.IsNaN(z) {
		z = worst(positive)
	}
	histogram[Bin(z)]++
}

// worst is the most wrong score.
func worst(positive bool) float64 {
	if positive {
		return math.Inf(-1)
	}
	return math.Inf(1)
}

// Add adds another evaluation. Counts add up exactly, in any order.
func (e *Evaluation) Add(o Evaluation) {
	e.Examples += o.Examples
	e.Correct += o.Correct
	e.Loss += o.Loss
	e.Positives = added(e.Positives, o.Positives)
	e.Negatives = added(e.Negatives, o.Negatives)
	e.Sums = added(e.Sums, o.Sums)
	e.Reported = trainermetrics.Accumulate(e.Reported, o.Reported, 1)
}

// added adds counts to a sum that may still be nil. It may change the sum.
func added(sum, counts []int64) []int64 {
	if sum == nil && counts != nil {
		sum = make([]int64, len(counts))
	}
	for i, n := range counts {
		sum[i] += n
	}
	return sum
}

// Accuracy is the share of correct examples, 0 without examples.
func (e Evaluation) Accuracy() float64 { return float64(e.Correct) / float64(max(e.Examples, 1)) }

// MeanLoss is the mean cross entropy in nat, 0 without examples.
func (e Evaluation) MeanLoss() float64 {
	return float64(e.Loss) / LossUnit / float64(max(e.Examples, 1))
}

// AUC is the area under the ROC curve according to the histograms. Pairs within a bin count half.
// It is 0.5 if a class is absent.
func (e Evaluation) AUC() float64 {
	twice, pairs := e.ranks()
	if pairs.Sign() == 0 {
		return 0.5
	}
	f, _ := new(big.Rat).SetFrac(twice, pairs.Lsh(pairs, 1)).Float64()
	return f
}

// ranks returns twice the Mann-Whitney statistic and the number of pairs, exactly.
func (e Evaluation) ranks() (twice, pairs *big.Int) {
	twice, pairs = new(big.Int), new(big.Int)
	var below, positives int64
	for i, p := range e.Positives {
		n := e.Negatives[i]
		twice.Add(twice, new(big.Int).Mul(big.NewInt(p), big.NewInt(2*below+n)))
		below += n
		positives += p
	}
	return twice, pairs.Mul(big.NewInt(positives), big.NewInt(below))
}

// AUCMillionths is the area under the ROC curve in millionths, rounded down. It uses only exact
// integers, as replicated state requires.
func (e Evaluation) AUCMillionths() int64 {
	twice, pairs := e.ranks()
	if pairs.Sign() == 0 {
		return 500_000
	}
	twice.Mul(twice, big.NewInt(500_000))
	return twice.Div(twice, pairs).Int64()
}

// LossOfAUCWithin reports whether e's AUC is at most ppm millionths below that of ref, in exact
// integers. It is false if an evaluation lacks a class.
func LossOfAUCWithin(ref, e Evaluation, ppm int64) bool {
	a, m := ref.ranks() // AUC = a / 2m
	b, n := e.ranks()
	if m.Sign() == 0 || n.Sign() == 0 {
		return false
	}
	// a/2m - b/2n ≤ ppm/10^6  ⇔  10^6·(a·n - b·m) ≤ 2·ppm·m·n
	left := new(big.Int).Sub(new(big.Int).Mul(a, n), new(big.Int).Mul(b, m))
	left.Mul(left, big.NewInt(1_000_000))
	right := new(big.Int).Mul(m, n)
	right.Lsh(right.Mul(right, big.NewInt(ppm)), 1)
	return left.Cmp(right) <= 0
}
