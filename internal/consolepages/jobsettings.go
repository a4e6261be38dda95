package consolepages

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// fact is a labelled value in a list of settings.
type fact struct{ Name, Value string }

// factsOf returns the job settings that the job page shows.
func factsOf(spec *choirv1.JobSpec, family capability.Part) []fact {
	fs := append([]fact{{"Model", spec.Model}}, trainingOf(spec, family)...)
	fs = append(fs, []fact{
		{"Goal", formatGoal(spec.Goal)},
		{"Minimum cohort", plural(spec.MinimumCohort, "node", "nodes")},
		{"Attempt duration", "at most " + formatDuration(spec.DurationMs)},
		{"Attempts per round", fmt.Sprintf("at most %d", spec.MaxAttempts)},
		{"Weight cap", formatNumber(spec.WeightCap)},
		{"Maximum rounds per node", formatLimit(spec.BudgetRounds)},
	}...)
	if spec.OverSelectionPercent > 0 {
		fs = append(fs, fact{"Over-selection", fmt.Sprintf("%d %%", spec.OverSelectionPercent)})
	}
	if spec.MinimumExamples > 0 {
		fs = append(fs, fact{"Minimum examples per node", formatNumber(spec.MinimumExamples)})
	}
	for _, m := range spec.Where {
		fs = append(fs, fact{"Nodes whose label " + m.Label + " is", strings.Join(m.Values, " or ")})
	}
	return fs
}

// trainingOf returns a job's training settings.
func trainingOf(spec *choirv1.JobSpec, family capability.Part) []fact {
	if jobspec.IsQuery(spec) {
		return []fact{{"Training", "none: the job is a query"}}
	}
	s, err := jobspec.Settings(spec)
	if err != nil {
		return []fact{{"Training", err.Error()}}
	}
	compression := s.Compression
	local := s.Local
	if len(spec.Algorithm) > 0 {
		local = local.WithDefaults()
		compression = compression.WithDefaults()
	}
	fs := []fact{{"Architecture", describeArchitecture(s.Architecture, family)}}
	if !family.Has(capability.Gradients) { // nodes send counts, to which no other setting applies
		return fs
	}
	grid := fact{"Update value range", fmt.Sprintf("±%g", compression.Range)}
	if compression.Codec != "" {
		grid = fact{"Codec", compression.Codec}
	}
	training := plural(uint32(local.Epochs), "epoch", "epochs")
	if local.Steps > 0 {
		training = plural(uint32(local.Steps), "step", "steps")
	}
	training += fmt.Sprintf(", batch size %d, learning rate %g", local.Batch, local.LearningRate)
	if local.RoundDecay > 0 {
		training += fmt.Sprintf(", multiplied by %g after each round", local.RoundDecay)
	}
	return append(fs, []fact{
		{"Local training", training},
		{"Strategy", cmp.Or(s.Strategy.Name, "fedavg")},
		{"Aggregation rule", cmp.Or(s.Robust.Rule, "mean")},
		grid,
		{"Clip norm", orZero(s.Privacy.Clip, "none")},
	}...)
}

func describeArchitecture(a model.Architecture, family capability.Part) string {
	switch {
	case a.Name == model.TreesName:
		return fmt.Sprintf("trees; maximum number: %s, depth: %s, learning rate: %s",
			orZero(float64(a.Trees), "default"), orZero(float64(a.Depth), "default"),
			orZero(a.Rate, "default"))
	case !family.Has(capability.Gradients):
		return strings.TrimPrefix(family.Name, "architecture ")
	case a.Name != "":
		return strings.TrimSpace(a.Name + " " + strings.Trim(fmt.Sprint(a.Hidden), "[]"))
	}
	return plural(len(a.Layers), "layer", "layers")
}

func orNone(s, none string) string {
	if s == "" {
		return none
	}
	return s
}

func orZero(v float64, zero string) string {
	if v == 0 {
		return zero
	}
	return fmt.Sprintf("%g", v)
}

func formatGoal(goal uint32) string {
	if goal == 0 {
		return "one update from every eligible node that is online"
	}
	return plural(goal, "update", "updates") + " per round"
}

func formatLimit(n uint32) string {
	if n == 0 {
		return "no limit"
	}
	return formatNumber(n)
}
