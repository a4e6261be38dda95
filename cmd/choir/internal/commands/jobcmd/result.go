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

// endText explains how the training ended. With min_gain the coordinator's notes say why.
func (v *jobView) endText() []string {
	if v.EarlyRound == 0 || v.Plan != nil && v.Plan.StopEarly.MinGain > 0 {
		return v.Notes
	}
	return append([]string{fmt.Sprintf(
		"training ended early, with round %d: no round since %d was better (stop_early)",
		v.EarlyRound, v.BestRound)}, v.Notes...)
}

// failureHint says what to do about a job that did not finish.
func (v *jobView) failureHint() string {
	if !v.why.Has(reasons.TrainingDiverged) && !v.why.Has(reasons.StepDiverged) {
		return "choir job show " + v.Name + " tells its rounds"
	}
	hint := "submit the job under another name; " + stopping.DivergenceHint
	if v.BestRound > 0 {
		hint += fmt.Sprintf("; choir job model %s --round %d fetches its best model", v.Name, v.BestRound)
	}
	return hint
}

// qualityText says how good the released variants are, and adds a line if an earlier round was
// better.
func (v *jobView) qualityText() (lines []string) {
	if !view.AnyPublished(v.Variants) {
		return nil
	}
	first := v.Variants[0].Metrics.First()
	if first == nil {
		return nil
	}
	round, best := v.bestRound()
	better := metricfmt.Better(best, first) && !v.releasesBest
	bestText, firstText := metricfmt.Pair(best, first)
	var each []string
	for i, x := range v.Variants {
		text := x.Name + " " + metricfmt.Text(x.Metrics.First())
		if i == 0 && better {
			text = x.Name + " " + firstText
		}
		if !x.Published {
			text += " (withheld)"
		}
		each = append(each, text)
	}
	if v.Variants[0].Synthetic {
		return []string{first.Title + " on made-up rows: " + strings.Join(each, ", "), view.SyntheticNote}
	}
	lines = append(lines, first.Title+" on validation rows: "+strings.Join(each, ", "))
	if others := v.Variants[0].Metrics.Others(); others != "" {
		lines = append(lines, v.Variants[0].Name+": "+others)
	}
	if own := v.Variants[0].Metrics.OfTrainers(); own != "" {
		lines = append(lines, v.Variants[0].Name+", by the trainers: "+own)
	}
	for _, f := range v.Variants[0].Metrics.Figures {
		if f.Key == "r2" && f.Millionths < 0 {
			lines = append(lines, metricfmt.WorseThanMean)
		}
		off := metricfmt.Miscalibrated(float64(f.Millionths) / 1e6)
		if f.Key == eval.MeanRatioKey && off != "" {
			lines = append(lines, off)
		}
	}
	if better {
		lines = append(lines,
			fmt.Sprintf("round %d was better, with %s %s; to publish the best model, "+
				"set release: best in the job's file; to fetch this one, use choir job model %s --round %d",
				round, best.Title, bestText, v.Name, round))
	}
	return lines
}

// bestRound returns the training round whose model was the best, with its first figure, or 0 if
// none was measured. Each round measures the model of the round before. A masked round counts only
// if it measured as many rows as the release has, since other sets of nodes give other figures.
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

// withheldText says why each variant has missed its gate, and what to do about it.
func (v *jobView) withheldText() (lines []string) {
	if !view.AnyPublished(v.Variants) {
		return nil
	}
	for _, x := range v.Variants {
		if !x.Published {
			lines = append(lines, fmt.Sprintf("%s is withheld: %s", x.Name, x.Reason),
				"  "+gate.Hint(x.Name, strings.HasPrefix(v.Name, "push-")))
		}
	}
	return lines
}
