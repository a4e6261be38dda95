package report

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/filedigest"
	"choir.example/internal/present/format"
	"choir.example/simulate"
)

// Published compares a published result, such as one from a paper, with the result of the report's
// runs. The field Theirs holds the published value, and the field Ours holds the measured value.
type Published struct {
	Label  string
	What   string // the quantity compared, such as "accuracy after round 10"
	Theirs string
	Ours   string
	Source string
}

// ignoredKeys lists settings that do not affect the comparison with published results. A built-in
// experiment is still compared with its paper if the user changes only these settings.
var ignoredKeys = []string{"rounds", "evaluation.every", "evaluation.average",
	"evaluation.rounds_to",
	"target.accuracy", "fidelity", filedigest.Data}

// Expected returns the published results for the setup. Only built-in experiments have them. It
// returns nil if the setup changes a setting that would affect those results.
func (s *Setup) Expected() []simulate.Expected {
	b, ok := simulate.BuiltinNamed(s.Name())
	if !ok {
		return nil
	}
	data := &s.Runs[0].Experiment.Data
	// The schema differs from that of the built-in experiment, so the run used the user's own data.
	// The published results do not apply to that data.
	if data.Schema != b.Data.Schema {
		return nil
	}
	if data.Path != "" {
		b.Data = b.Data.At(data.Path)
	}
	values := flatten(&b.Experiment, nil, filedigest.Unnamed)
	for _, key := range varyingKeys([]*Setup{{values: values}, s}) {
		if !slices.Contains(ignoredKeys, key) {
			return nil
		}
	}
	var out []simulate.Expected
	for _, e := range b.Expected {
		if whole := e.Metric != "accuracy" || len(e.Rounds) > 0 ||
			values["rounds"] == s.values["rounds"]; whole {
			// This published result is comparable. A published final accuracy is comparable only if
			// it was measured after the same number of rounds; other results always are.
			out = append(out, e)
		}
	}
	return out
}

// Published compares the results of all setups with their published results.
func (r *Report) Published() (all []Published) {
	for _, s := range r.Setups {
		for _, e := range s.Expected() {
			if e.Metric == "claim" {
				continue
			}
			n := 0
			found := s.spreadOf(func(r *Run) (float64, bool) {
				v, ok := e.Found(r.Result)
				if ok {
					n++
				}
				return v, ok
			})
			p := Published{Label: s.Label, What: describeMetric(e), Theirs: e.Unit(e.Value),
				Ours: formatSpread(found, e.Unit), Source: e.From}
			// Some runs have no value, for example because they never reached the target accuracy.
			// State how many runs the mean is based on.
			if n > 0 && n < len(s.Runs) {
				p.Ours += fmt.Sprintf(" in %d of %d runs", n, len(s.Runs))
			}
			if e.Spread > 0 {
				p.Theirs += " ± " + format.Metric(e.Spread)
			}
			all = append(all, p)
		}
	}
	return all
}

// describeMetric describes the quantity that a published result measures.
func describeMetric(e simulate.Expected) string {
	switch {
	case e.Metric == "rounds_to":
		return "rounds to reach accuracy " + format.Metric(e.Level)
	case len(e.Rounds) == 1:
		return fmt.Sprintf("accuracy after round %d", e.Rounds[0])
	case len(e.Rounds) > 1:
		return fmt.Sprintf("mean accuracy over %d rounds, from %d to %d", len(e.Rounds), e.Rounds[0],
			e.Rounds[len(e.Rounds)-1])
	}
	return "final accuracy"
}

// formatSpread formats the mean of a value over several random seeds. It appends the range if the
// values differ.
func formatSpread(s Spread, unit func(float64) string) string {
	switch {
	case math.IsNaN(s.Mean):
		return "–"
	case unit(s.Least) == unit(s.Most):
		return unit(s.Mean)
	}
	return fmt.Sprintf("%s (%s–%s)", unit(s.Mean), unit(s.Least), unit(s.Most))
}
