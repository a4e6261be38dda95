package eval

import (
	"math"
	"math/big"

	"choir.example/internal/job/trainermetrics"
)

// Bins is the number of bins in a score histogram.
const Bins = 1024

// LossUnit is the fixed-point scale of Evaluation.Loss: a loss of one nat is stored as LossUnit.
const LossUnit = 1 << 20

// MaxCrossEntropy is the maximum loss that one example adds to an Evaluation, in nats.
const MaxCrossEntropy = 64

// Evaluation measures a model on a set of examples. It holds integer sums, which can be aggregated
// exactly across nodes.
//
// The histograms count the logits of positive and negative examples, binned by Bin. They are nil if
// there are no examples, and for multi-class models. A NaN logit is treated as the worst possible
// prediction, so invalid outputs never improve a model's metrics.
type Evaluation struct {
	// Examples is the number of examples, and is never negative. If there are histograms, their
	// counts add up to this number.
	Examples int64
	Correct  int64 // number of correctly classified examples
	Loss     int64 // sum of cross entropies in units of 2^-20 nats; each is capped at 64 nats
	// Positives is the histogram of the examples with label 1, lowest logits first. It may be nil.
	Positives []int64
	// Negatives is the histogram of the examples with label 0, lowest logits first. It may be nil.
	Negatives []int64
	// Sums holds additional task-specific sums (see model/task), and may be nil. Each example adds
	// at most 2^26 to a sum.
	Sums []int64
	// Reported holds the custom metrics that an external trainer reports. It may be nil.
	Reported []trainermetrics.Metric
}

// Bin returns the index of the histogram bin for the logit z, which must not be NaN.
//
// The bins divide the range of z/(1+|z|), which is (-1, 1), into Bins equal parts. In terms of z,
// bins are 1/512 wide around 0 and (1+|z|)²/512 wide elsewhere. Half of them cover |z| < 1, and the
// outermost start at ±511.
//
// Equal-width bins of z would not work: the logits of a barely trained model all lie within 0.1 of
// each other, and for other models most bins would be empty. Unlike the logistic function, this
// mapping needs only one addition and one division, so its result is bit-identical on every
// processor.
func Bin(z float64) int {
	// Clamp an infinite logit, because the division below would otherwise give NaN.
	z = min(max(z, -math.MaxFloat32), math.MaxFloat32)
	squashed := z / (1 + math.Abs(z))
	return int(min((squashed+1)*(Bins/2), Bins-1))
}

// Measure evaluates logits against the targets y. It fills the histograms only if each example has
// a single logit.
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

// count adds one example to the evaluation.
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

// worst returns the worst possible score for a positive or a negative example.
func worst(positive bool) float64 {
	if positive {
		return math.Inf(-1)
	}
	return math.Inf(1)
}

// Add adds o to e. The result is exact and does not depend on the order of additions.
func (e *Evaluation) Add(o Evaluation) {
	e.Examples += o.Examples
	e.Correct += o.Correct
	e.Loss += o.Loss
	e.Positives = added(e.Positives, o.Positives)
	e.Negatives = added(e.Negatives, o.Negatives)
	e.Sums = added(e.Sums, o.Sums)
	e.Reported = trainermetrics.Accumulate(e.Reported, o.Reported, 1)
}

// added adds the second slice to the first, element by element, and returns the result. It
// allocates the first slice if it is nil, and otherwise modifies it in place.
func added(sum, counts []int64) []int64 {
	if sum == nil && counts != nil {
		sum = make([]int64, len(counts))
	}
	for i, n := range counts {
		sum[i] += n
	}
	return sum
}

// Accuracy returns the fraction of correctly classified examples, or 0 if there are no examples.
func (e Evaluation) Accuracy() float64 { return float64(e.Correct) / float64(max(e.Examples, 1)) }

// MeanLoss returns the mean cross entropy in nats, or 0 if there are no examples.
func (e Evaluation) MeanLoss() float64 {
	return float64(e.Loss) / LossUnit / float64(max(e.Examples, 1))
}

// AUC returns the area under the ROC curve, computed from the histograms. Pairs in the same bin
// count as half correct. It returns 0.5 if a class is absent.
func (e Evaluation) AUC() float64 {
	twice, pairs := e.ranks()
	if pairs.Sign() == 0 {
		return 0.5
	}
	f, _ := new(big.Rat).SetFrac(twice, pairs.Lsh(pairs, 1)).Float64()
	return f
}

// ranks returns twice the Mann-Whitney U statistic and the number of positive-negative pairs, both
// as exact integers.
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

// AUCMillionths returns the area under the ROC curve in millionths, rounded down. It uses only
// integer arithmetic, because the replicated state must be deterministic.
func (e Evaluation) AUCMillionths() int64 {
	twice, pairs := e.ranks()
	if pairs.Sign() == 0 {
		return 500_000
	}
	twice.Mul(twice, big.NewInt(500_000))
	return twice.Div(twice, pairs).Int64()
}

// LossOfAUCWithin reports whether the AUC of e is at most ppm millionths below the AUC of the
// reference evaluation ref. It uses exact integer arithmetic. It returns false if either evaluation
// has no positive or no negative examples.
func LossOfAUCWithin(ref, e Evaluation, ppm int64) bool {
	a, m := ref.ranks() // The AUC of ref is a/(2m), and the AUC of e is b/(2n).
	b, n := e.ranks()
	if m.Sign() == 0 || n.Sign() == 0 {
		return false
	}
	// The condition is a/(2m) - b/(2n) ≤ ppm/10^6. To avoid division, test the equivalent 10^6·(a·n
	// - b·m) ≤ 2·ppm·m·n.
	left := new(big.Int).Sub(new(big.Int).Mul(a, n), new(big.Int).Mul(b, m))
	left.Mul(left, big.NewInt(1_000_000))
	right := new(big.Int).Mul(m, n)
	right.Lsh(right.Mul(right, big.NewInt(ppm)), 1)
	return left.Cmp(right) <= 0
}

// EffectiveSampleSize returns the number of examples that determines the precision of the primary
// metric. For an AUC, this is the number of examples in the rarer class (Birnbaum and Klose,
// "Bounds for the variance of the Mann-Whitney statistic", 1957).
//
// The coordinators' replicated state depends on it, so a change needs a protocol feature.
func (e *Evaluation) EffectiveSampleSize() int64 {
	if len(e.Positives) == 0 {
		return e.Examples
	}
	var positives int64
	for _, n := range e.Positives {
		positives += n
	}
	return min(positives, e.Examples-positives)
}
