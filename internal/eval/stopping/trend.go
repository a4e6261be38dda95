package stopping

import (
	"fmt"
	"slices"

	"choir.example/internal/present/format"
	"choir.example/model/task"
)

// Trend is how a training stood when it ended. It decides nothing: people get it as advice.
type Trend int

// The trends.
const (
	Settled    Trend = iota // or too short to tell
	Improving               // more rounds would give a better model
	Diverging               // the last models are much worse than earlier ones
	Unmeasured              // no round was evaluated
)

// DivergenceHint names the keys that keep a training stable.
const DivergenceHint = "lower local.learning_rate or strategy.server_rate, or set local.clip: 1"

// Note describes a trend and its fix, or returns "" for Settled. longer says how to train on.
func (t Trend) Note(evidence, longer string) string {
	switch t {
	case Improving:
		return "training ended while the model was still improving: " + evidence + "; " + longer
	case Diverging:
		return "training diverged or overfitted: " + evidence + "; " + DivergenceHint
	case Unmeasured:
		return "no round was evaluated, so none could be chosen as the best; " +
			"give more nodes validation rows"
	}
	return ""
}

// minImprovingGain is the gain, in millionths of the first metric, that is worth more rounds.
const minImprovingGain = 2000

// TrendOf classifies the end of a curve, and gives the metrics that show it. It compares the means
// of windows, which are a quarter of the curve and at most ten rounds.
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
		return Improving, first.describeChange(curve[at], curve[record])
	}
	return Settled, ""
}

// best returns the best mean of a window of points, and the index of a point in that window which
// has the metric; -1 if there is none.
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
