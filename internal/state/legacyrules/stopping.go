package legacyrules

import (
	"math/big"

	"choir.example/internal/eval/stopping"
	"choir.example/model"
	"choir.example/model/task"
)

// Rule holds the early stopping settings from the stop_early section of a job.
type Rule struct {
	Patience uint32 // in rounds; 0 disables early stopping
	// MinGain is the smallest relative gain in a metric that counts as an improvement. Its unit is
	// millionths. A value of 0 means that any gain in the primary metric counts and the loss is
	// ignored. In that case, training ends when Patience rounds have passed since the best round.
	MinGain uint32
	// TrustsAnyAUC makes Better compare AUCs even if both may be due to chance. Rounds before
	// protocol 5 did so.
	TrustsAnyAUC bool
	// LossFirst is set for trees with tail thresholds. They rank a tail first after a few rounds, so
	// the AUC cannot show how its probability improves in the following rounds; see Better.
	LossFirst bool
	// Pooled is set for device jobs. Patience then counts pools of rounds; see [Rule.Pools].
	Pooled bool
}

// Point is the stored type [choir.example/internal/eval/stopping.Point].
type Point = stopping.Point

// PointOf builds a Point from the aggregated evaluation e and the metric values computed from it.
func PointOf(round uint64, nodes int64, e *model.Evaluation, values []int64) Point {
	var yes, no int64
	for i := range min(len(e.Positives), len(e.Negatives)) {
		yes, no = yes+e.Positives[i], no+e.Negatives[i]
	}
	return Point{Round: round, Nodes: nodes, Examples: e.Examples, Values: values,
		Loss: e.Loss / max(e.Examples, 1) * 1e6 >> 20, Rarest: min(yes, no)}
}

// Better reports whether evaluation a shows a better model than evaluation b, according to the
// primary metric. If MinGain is set, more rules apply:
//
//   - An evaluation wins if it covers more than twice as many examples as the other.
//   - If a single example could explain the difference in the primary metric, the lower loss wins.
//   - If neither AUC is clearly above 0.5, the lower loss wins. Choosing the luckiest of many
//     rounds would make a model that only guesses report an AUC that later rows do not confirm.
//   - With LossFirst and a binary label, a loss that is 1 % lower on equally many examples wins.
func (r Rule) Better(labelTask task.Task, a, b Point) bool {
	if r.Pooled { // the loss is less noisy than a mean of the AUCs of a few rows
		return b.Examples == 0 || a.Loss < b.Loss
	}
	if r.MinGain == 0 || a.Examples == 0 || b.Examples == 0 {
		return task.Better(labelTask, a.Values, b.Values)
	}
	if a.Examples > 2*b.Examples || b.Examples > 2*a.Examples {
		return a.Examples > b.Examples
	}
	if r.LossFirst && a.Rarest > 0 && a.Examples == b.Examples &&
		abs(a.Loss-b.Loss) > max(a.Loss, b.Loss)/100 {
		return a.Loss < b.Loss
	}
	n := a.Examples
	if a.Rarest > 0 {
		n = a.Rarest
	}
	first, loss := metricsOf(labelTask)
	if first.known(a) && first.known(b) && (r.TrustsAnyAUC || !nearChance(a) || !nearChance(b)) {
		x, y := first.signed(a), first.signed(b)
		if abs(x-y) > max(abs(x), abs(y))/n {
			return x > y
		}
	}
	if a.Loss == task.Unknown || b.Loss == task.Unknown {
		return a.Loss != task.Unknown
	}
	return loss.signed(a) > loss.signed(b)
}

// nearChance reports whether the point has an AUC that is less than four standard errors above 0.5.
// The margin is wide because many rounds are compared, and because rows may be correlated. Under
// random guessing, the AUC has a variance of about (yes+no) / (12·yes·no).
func nearChance(p Point) bool {
	const margin = 4
	rare := min(p.Rarest, 1<<24)               // the limit prevents overflow
	lead := max(p.Values[0]-500_000, 0) / 1000 // in thousandths
	return rare > 0 && 12*lead*lead*(rare-rare*rare/p.Examples) < margin*margin*1000*1000
}

// Ends reports whether training should stop. `curve` holds the evaluation of each round so far.
// `worse` is the number of evaluated rounds since the best round.
func (r Rule) Ends(labelTask task.Task, curve []Point, worse uint32) bool {
	curve = r.Pools(curve)
	return r.Patience > 0 &&
		(r.MinGain == 0 && worse >= r.Patience || r.MinGain > 0 && r.stalled(labelTask, curve))
}

// stalled reports whether training has stopped improving. This is the case if neither the primary
// metric nor the loss has gained MinGain recently. The Patience field sets how many rounds count as
// recent.
//
// The metrics are noisy, because different nodes participate in different rounds. The gain is
// therefore estimated in two ways, and training continues if either estimate is large enough:
//
//   - Compare the mean of the recent rounds with the mean of equally many rounds before them.
//   - Add up the changes between consecutive rounds that have the same numbers of nodes and
//     examples.
func (r Rule) stalled(labelTask task.Task, curve []Point) bool {
	n, window := len(curve), int(r.Patience)
	if n < 2*window {
		return false
	}
	first, loss := metricsOf(labelTask)
	for _, f := range []metric{first, loss} {
		late, measured := f.mean(curve[n-window:])
		early, before := f.mean(curve[n-2*window : n-window])
		if !measured {
			continue
		}
		minGain := share(max(abs(f.start(curve)), abs(late)), r.MinGain)
		if !before || late-early > minGain || f.stepGain(curve[n-window-1:]) > minGain {
			return false
		}
	}
	return true
}

// metric extracts one metric from a Point. Its signed method orients the value so that higher is
// better.
type metric struct {
	lower bool // true if lower values are better
	value func(Point) int64
}

func metricsOf(labelTask task.Task) (first, loss metric) {
	f := labelTask.Figures()[0]
	return metric{f.Lower, func(p Point) int64 { return p.Values[0] }},
		metric{true, func(p Point) int64 { return p.Loss }}
}

func (f metric) known(p Point) bool {
	return len(p.Values) > 0 && f.value(p) != task.Unknown
}

// maxMagnitude bounds metrics, so that sums of their differences cannot overflow.
const maxMagnitude = 1 << 60

func (f metric) signed(p Point) int64 {
	v := min(max(f.value(p), -maxMagnitude), maxMagnitude)
	if f.lower {
		return -v
	}
	return v
}

// start returns the metric's first known value in the learning curve. Early stopping uses this
// value as a scale to decide whether an improvement is large enough. The latest value alone would
// be a poor scale: a loss that keeps halving would always seem to improve, and training would never
// stop.
func (f metric) start(curve []Point) int64 {
	for _, p := range curve {
		if f.known(p) {
			return f.signed(p)
		}
	}
	return 0
}

// mean returns the mean of the metric, weighted by each point's number of examples. ok is false if
// no point has the metric.
func (f metric) mean(points []Point) (mean int64, ok bool) {
	var sum, weight, term big.Int
	for _, p := range points {
		if f.known(p) {
			sum.Add(&sum, term.Mul(big.NewInt(f.signed(p)), big.NewInt(p.Examples)))
			weight.Add(&weight, big.NewInt(p.Examples))
		}
	}
	if weight.Sign() == 0 {
		return 0, false
	}
	return sum.Quo(&sum, &weight).Int64(), true
}

// stepGain adds up the metric's improvements from each round to the next. It skips a pair of rounds
// if their numbers of nodes or examples differ, because their metrics are then not comparable.
func (f metric) stepGain(points []Point) (gain int64) {
	for i, p := range points[1:] {
		q := points[i]
		if f.known(p) && f.known(q) && p.Nodes == q.Nodes && p.Examples == q.Examples {
			gain = min(max(gain+f.signed(p)-f.signed(q), -2*maxMagnitude), 2*maxMagnitude)
		}
	}
	return gain
}

// share returns value × millionths / 10^6 without overflow. value must not be negative.
func share(value int64, millionths uint32) int64 {
	m := int64(min(millionths, 1e6))
	return value/1e6*m + value%1e6*m/1e6
}

func abs(x int64) int64 { return max(x, -x) }
