package stopping

import (
	"fmt"
	"slices"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/model/task"
)

// Trend classifies the learning curve at the end of training. It is only shown to users as advice,
// and does not affect any decision.
type Trend int

// The possible values of Trend.
const (
	Settled    Trend = iota // training converged, or the curve is too short to classify
	Improving               // more rounds would give a better model
	Diverging               // the last models are much worse than earlier ones
	Unmeasured              // no round was evaluated
)

// DivergenceHint is advice on which job settings to change if training diverges.
const DivergenceHint = "lower local.learning_rate or strategy.server_rate, or set local.clip: 1"

// UnchangedNote is the warning for a run that ends with the weights that it started from.
const UnchangedNote = "training changed no weight of the shared model; check local.learning_rate " +
	"and compression, and that a trainer changes the model that it receives rather than a copy"

// Note describes the trend and how to fix it. It returns "" if the trend is Settled. `evidence` is
// the text that TrendOf returned, and `longer` is advice on how to train for more rounds.
func (t Trend) Note(evidence string, longer advice.Text) advice.Text {
	switch t {
	case Improving:
		return advice.New("training ended while the model was still improving: ", evidence, "; ", longer)
	case Diverging:
		return advice.New("training diverged or overfitted: ", evidence, "; ", DivergenceHint)
	case Unmeasured:
		return advice.New("no round was evaluated, so the best round could not be selected; add ",
			"validation rows to more nodes")
	}
	return nil
}

// minImprovingGain is the threshold for warning that training ended while the model was still
// improving. It is the relative gain of the primary metric over the last rounds, in millionths
// (2000 is 0.2%).
const minImprovingGain = 2000

// TrendOf classifies the end of a learning curve, and returns a description of the metric values
// that support the result. To reduce noise, it compares moving averages of the metrics. Each
// average covers a quarter of the rounds, but at most ten.
func TrendOf(labelTask task.Task, curve []Point) (trend Trend, evidence string) {
	rounds := len(curve)
	curve = slices.DeleteFunc(slices.Clone(curve), func(p Point) bool { return p.Examples == 0 })
	n := len(curve)
	if n == 0 && rounds > 0 {
		return Unmeasured, ""
	}
	if n < 4 {
		return Settled, ""
	}
	window := min(n/4, 10)
	first, loss := metricsOf(labelTask)
	if !first.known(curve[n-1]) {
		first = loss
	}
	late, _ := first.mean(curve[n-window:])
	lateLoss, _ := loss.mean(curve[n-window:])
	top, at := first.best(curve[:n-window], window)
	topLoss, _ := loss.best(curve[:n-window], window)
	_, record := first.best(curve, 1)
	switch {
	case at < 0:
	case abs(lateLoss)/2 > abs(topLoss) && top-late > abs(top)/20:
		return Diverging, loss.describeChange(curve[at], curve[n-1])
	case late-top > share(abs(top), minImprovingGain) && record >= n-window && lateLoss > topLoss:
		// Keep four decimals. This text appears in the JSON output, which compat/shop.sh compares
		// with the output of released versions of choir.
		from, to := curve[at], curve[record]
		return Improving, fmt.Sprintf("%s went from %.4f in round %d to %.4f in round %d", first.title,
			float64(first.value(from))/1e6, from.Round, float64(first.value(to))/1e6, to.Round)
	}
	return Settled, ""
}

// best returns the best moving average of the metric, where each average covers `window` rounds. It
// also returns the index in the curve at which that average ends. Averages that end in a round
// without the metric are skipped. The index is -1 if all are skipped.
func (f metric) best(curve []Point, window int) (top int64, at int) {
	at = -1
	for end := window; end <= len(curve); end++ {
		mean, _ := f.mean(curve[end-window : end])
		if f.known(curve[end-1]) && (at < 0 || mean > top) {
			top, at = mean, end-1
		}
	}
	return top, at
}

func (f metric) describeChange(from, to Point) string {
	before, after := format.MetricPair(float64(f.value(from))/1e6, float64(f.value(to))/1e6)
	return fmt.Sprintf("%s went from %s in round %d to %s in round %d", f.title,
		before, from.Round, after, to.Round)
}
