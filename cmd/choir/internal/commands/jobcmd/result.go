package jobcmd

import (
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/eval"
	"choir.example/internal/eval/gate"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// endText returns lines that explain how training ended. These are the coordinator's notes,
// preceded by an extra line if training stopped early. A job that sets min_gain gets no extra line,
// because its notes already explain the early stop.
func (v *jobView) endText() []string {
	if v.EarlyRound == 0 || v.Plan != nil && v.Plan.StopEarly.MinGain > 0 {
		return v.Notes
	}
	return append([]string{fmt.Sprintf(
		"training stopped early at round %d: no improvement since round %d (stop_early)",
		v.EarlyRound, v.BestRound)}, v.Notes...)
}

// failureHint returns the hint for a job that did not finish.
func (v *jobView) failureHint() string {
	if !v.why.Has(reasons.TrainingDiverged) && !v.why.Has(reasons.StepDiverged) {
		return "run choir job show " + v.Name + " --rounds to see its rounds"
	}
	hint := "submit the job under another name; " + stopping.DivergenceHint
	if v.BestRound > 0 {
		hint += fmt.Sprintf("; run choir job model %s --round %d to download its best model",
			v.Name, v.BestRound)
	}
	return hint
}

// qualityText returns the remarks that follow a release's headline: the trainers' own metrics,
// warnings, and whether an earlier round had a better model.
func (v *jobView) qualityText() (lines []string) {
	if !view.AnyPublished(v.Variants) {
		return nil
	}
	first := v.Variants[0].Metrics.First()
	if first == nil || v.Standing.Baskets != nil || v.Variants[0].Synthetic {
		return nil
	}
	if own := v.Variants[0].Metrics.OfTrainers(); own != "" {
		lines = append(lines, v.Variants[0].Name+", as reported by the trainers: "+own)
	}
	for _, f := range v.Variants[0].Metrics.Figures {
		if f.Key == "r2" && f.Millionths < 0 && (v.Headline == nil || !v.Headline.IsAdjusted()) {
			lines = append(lines, metricfmt.WorseThanMean)
		}
		off := metricfmt.Miscalibrated(float64(f.Millionths) / 1e6)
		if f.Key == eval.MeanRatioKey && off != "" {
			lines = append(lines, off)
		}
	}
	if round, best := v.bestRound(); metricfmt.Better(best, first) && !v.releasesBest {
		lines = append(lines,
			fmt.Sprintf("round %d had a better validation %s; to publish the best model, set release: best "+
				"in the job file; to download that round's model, run choir job model %s --round %d",
				round, best.Title, v.Name, round))
	}
	return lines
}

// bestRound returns the training round that produced the best model, and that model's primary
// metric. It returns 0 if no model was evaluated.
//
// A model's metrics are measured in the round after the one that produced it. Metrics from
// different sets of nodes are not comparable. bestRound therefore skips a masked round whose
// metrics cover a different number of rows from the release's metrics.
func (v *jobView) bestRound() (round uint64, best *choirv1.Figure) {
	made := uint64(0)
	for _, r := range v.Rounds {
		if r.Kind != "train" || r.State != "closed" {
			continue
		}
		sameRows := r.Masking == nil || r.Metrics.Examples == v.Variants[0].Metrics.Examples
		if f := r.Metrics.First(); made > 0 && sameRows && metricfmt.Better(f, best) {
			round, best = made, f
		}
		made = r.Round
	}
	return round, best
}

// variantsText returns lines that explain why each withheld variant failed its quality gate and how
// to fix that, and then list the published variants.
func (v *jobView) variantsText() (lines []string) {
	if !view.AnyPublished(v.Variants) {
		return nil
	}
	var published []string
	for _, x := range v.Variants {
		if x.Published {
			published = append(published, x.Name)
		} else {
			lines = append(lines, fmt.Sprintf("%s is withheld: %s", x.Name, x.Reason),
				"  "+gate.Hint(x.Name, strings.HasPrefix(v.Name, "push-")))
		}
	}
	return append(lines, "variants: "+strings.Join(published, ", ")+
		"; run choir model show to see their metrics")
}
