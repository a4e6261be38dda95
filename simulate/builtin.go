package simulate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/present/format"
)

// Builtin is an experiment that choir knows by name, with the results of others for comparison. If
// it reproduces a cell of a table in a paper, Table, Row and Column name the cell.
type Builtin struct {
	Experiment
	Expected           []Expected
	Table, Row, Column string
	// on other data, the command line drops its settings, so that they follow from those data
	FollowsData bool
}

// Expected is a result that the experiment's source reports, or that another program found.
type Expected struct {
	Metric string `json:"metric"` // accuracy, rounds_to, or claim for a statement without a number
	// for accuracy: rounds to average over; empty: the last one
	Rounds []int   `json:"rounds,omitempty"`
	Level  float64 `json:"level,omitempty"` // for rounds_to: the accuracy to reach
	Value  float64 `json:"value"`
	Spread float64 `json:"spread,omitempty"` // standard deviation over seeds, if reported
	From   string  `json:"from"`             // source of the number; the text of a claim includes it
	Text   string  `json:"text"`             // the whole statement, for people
}

// MarshalJSON writes it as an object. A claim has neither value nor source, because a value of 0
// would look like a result.
func (e Expected) MarshalJSON() ([]byte, error) {
	type plain Expected
	if e.Metric != claimMetric {
		return json.Marshal(plain(e))
	}
	return json.Marshal(struct {
		Metric string `json:"metric"`
		Text   string `json:"text"`
	}{e.Metric, e.Text})
}

// The metrics of Expected.
const (
	accuracyMetric = "accuracy"
	roundsToMetric = "rounds_to"
	claimMetric    = "claim"
)

// Builtins returns all built-in experiments in order of their names.
func Builtins() []Builtin {
	all := slices.Concat(quickBuiltins(), regionBuiltins(), bankingBuiltins(), shopBuiltins(),
		mcmahanBuiltins(), niidBuiltins(), fedproxBuiltins(), reddiBuiltins(), quantisationBuiltins(),
		robustBuiltins())
	slices.SortStableFunc(all, func(a, b Builtin) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// BuiltinNamed returns the built-in experiment with a name.
func BuiltinNamed(name string) (Builtin, bool) {
	all := Builtins()
	i := slices.IndexFunc(all, func(b Builtin) bool { return b.Name == name })
	if i < 0 {
		return Builtin{}, false
	}
	return all[i], true
}

// Found returns the value that a result has for the metric. ok is false if the run was too short,
// or never reached the accuracy of rounds_to.
func (e Expected) Found(r *Result) (value float64, ok bool) {
	if e.Metric == roundsToMetric {
		for _, m := range r.Series {
			if m.Accuracy >= e.Level {
				return float64(m.Round), true
			}
		}
		return 0, false
	}
	if e.Metric == claimMetric {
		return 0, false
	}
	if len(e.Rounds) == 0 {
		return r.Final.Accuracy, r.Ended()
	}
	sum, n := 0.0, 0
	for _, m := range r.Series {
		if slices.Contains(e.Rounds, m.Round) {
			sum, n = sum+m.Accuracy, n+1
		}
	}
	return sum / float64(max(n, 1)), n == len(e.Rounds)
}

// Unit formats a value of the metric.
func (e Expected) Unit(value float64) string {
	if e.Metric == roundsToMetric {
		return fmt.Sprintf("%.0f", value)
	}
	return format.Metric(value)
}

// trimFloatNoise rounds away the digits that come from dividing percentages by 100.
func trimFloatNoise(share float64) float64 { return math.Round(share*1e4) / 1e4 }

// expectAfterRound expects an accuracy after a round.
func expectAfterRound(round int, value float64, from string) Expected {
	return Expected{Metric: accuracyMetric, Rounds: []int{round}, Value: trimFloatNoise(value),
		From: from,
		Text: fmt.Sprintf("%s after round %d (%s)", format.Metric(value), round, from)}
}

// expectReachedIn expects an accuracy to be reached in a round.
func expectReachedIn(level float64, round int, from string) Expected {
	return Expected{
		Metric: roundsToMetric, Level: level, Value: float64(round), From: from,
		Text: fmt.Sprintf("%s in round %d (%s)", format.Metric(level), round, from),
	}
}

// expectMean expects a mean accuracy over some of the last rounds, for accuracies that jump.
func expectMean(value float64, rounds []int, from string) Expected {
	return Expected{
		Metric: accuracyMetric, Rounds: rounds, Value: trimFloatNoise(value), From: from,
		Text: fmt.Sprintf("%s, mean of rounds %d to %d (%s)", format.Metric(value), rounds[0],
			rounds[len(rounds)-1], from),
	}
}

// expectClaim is a statement of the source that has no number for this task.
func expectClaim(text string) Expected { return Expected{Metric: claimMetric, Text: text} }

// expectFinal expects an accuracy after the last round. spread is its standard deviation, or 0.
func expectFinal(value, spread float64, from string) Expected {
	e := Expected{Metric: accuracyMetric, Value: trimFloatNoise(value), Spread: trimFloatNoise(spread),
		From: from,
		Text: format.Metric(value)}
	if spread > 0 {
		e.Text += " ± " + format.Metric(spread)
	}
	e.Text += " in the end (" + from + ")"
	return e
}
