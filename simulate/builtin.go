package simulate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/present/format"
)

// Builtin is a named, built-in experiment together with reference results for comparison. If the
// experiment reproduces a cell of a table in a paper, Table, Row and Column identify the cell.
type Builtin struct {
	Experiment
	Expected           []Expected
	Table, Row, Column string
	// FollowsData is true if the experiment's settings are meant only for its own data set. If the
	// user supplies other data, the CLI discards the settings and derives defaults from the new
	// data.
	FollowsData bool
}

// Expected is a reference result, either published in the experiment's source or measured with
// another program.
type Expected struct {
	// Metric is the kind of result:
	//
	//   - "accuracy": an accuracy
	//   - "rounds_to": the number of rounds needed to reach a target accuracy (Level)
	//   - "claim": a statement without a number
	Metric string `json:"metric"`
	// Rounds lists the rounds over which the accuracy is averaged. If it is empty, the last round
	// is used.
	Rounds []int   `json:"rounds,omitempty"`
	Level  float64 `json:"level,omitempty"` // accuracy to reach, if Metric is "rounds_to"
	Value  float64 `json:"value"`
	Spread float64 `json:"spread,omitempty"` // standard deviation over seeds, if reported
	// From names the paper or program that Value comes from. If Metric is "claim", the source is
	// part of Text instead.
	From string `json:"from"`
	Text string `json:"text"` // the complete statement in human-readable form
}

// MarshalJSON encodes e as a JSON object. For a text-only claim, it omits the value and source,
// because a value of 0 would look like a result.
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

// Values of Expected.Metric.
const (
	accuracyMetric = "accuracy"
	roundsToMetric = "rounds_to"
	claimMetric    = "claim"
)

// Builtins returns all built-in experiments, sorted by name.
func Builtins() []Builtin {
	all := unsortedBuiltins()
	slices.SortStableFunc(all, func(a, b Builtin) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func unsortedBuiltins() []Builtin {
	return slices.Concat(quickBuiltins(), regionBuiltins(), bankingBuiltins(), shopBuiltins(),
		mcmahanBuiltins(), niidBuiltins(), fedproxBuiltins(), reddiBuiltins(), quantisationBuiltins(),
		robustBuiltins(), deviceBuiltins())
}

// BuiltinNamed returns the built-in experiment with the given name, and whether it exists.
func BuiltinNamed(name string) (Builtin, bool) {
	all := unsortedBuiltins()
	i := slices.IndexFunc(all, func(b Builtin) bool { return b.Name == name })
	if i < 0 {
		return Builtin{}, false
	}
	return all[i], true
}

// Found returns the value that the run r achieved for the expected metric. ok is false if the run
// was too short, if it never reached the target accuracy (Level), or if e is a text-only claim.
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

// Unit formats a value for display, as an integer for a number of rounds and as a decimal fraction
// for an accuracy.
func (e Expected) Unit(value float64) string {
	if e.Metric == roundsToMetric {
		return fmt.Sprintf("%.0f", value)
	}
	return format.Metric(value)
}

// trimFloatNoise removes the floating-point error that results from dividing a percentage by 100.
func trimFloatNoise(share float64) float64 { return math.Round(share*1e4) / 1e4 }

// expectAfterRound returns a reference accuracy for the given round.
func expectAfterRound(round int, value float64, from string) Expected {
	return Expected{Metric: accuracyMetric, Rounds: []int{round}, Value: trimFloatNoise(value),
		From: from,
		Text: fmt.Sprintf("%s after round %d (%s)", format.Metric(value), round, from)}
}

// expectReachedIn returns a reference result for the first round that reaches an accuracy level.
func expectReachedIn(level float64, round int, from string) Expected {
	return Expected{
		Metric: roundsToMetric, Level: level, Value: float64(round), From: from,
		Text: fmt.Sprintf("%s in round %d (%s)", format.Metric(level), round, from),
	}
}

// expectMean returns a reference accuracy that is averaged over several late rounds. It is for
// experiments whose accuracy fluctuates.
func expectMean(value float64, rounds []int, from string) Expected {
	return Expected{
		Metric: accuracyMetric, Rounds: rounds, Value: trimFloatNoise(value), From: from,
		Text: fmt.Sprintf("%s, mean of rounds %d to %d (%s)", format.Metric(value), rounds[0],
			rounds[len(rounds)-1], from),
	}
}

// expectClaim returns a reference result that is only text, with no value to compare a run against.
func expectClaim(text string) Expected { return Expected{Metric: claimMetric, Text: text} }

// expectFinal returns a reference accuracy for the last round. spread is its standard deviation, or
// 0 if unknown.
func expectFinal(value, spread float64, from string) Expected {
	e := Expected{Metric: accuracyMetric, Value: trimFloatNoise(value), Spread: trimFloatNoise(spread),
		From: from,
		Text: format.Metric(value)}
	if spread > 0 {
		e.Text += " ± " + format.Metric(spread)
	}
	e.Text += " after the last round (" + from + ")"
	return e
}
