package simulate

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/eval/stopping"
)

// RoundDetails holds a round's warnings, and its metrics other than accuracy, loss and AUC.
type RoundDetails struct {
	Round int `json:"round"`
	// Metrics holds finite values by name. The prefixes "train.", "server.", "validation." and
	// "personal." mark the metrics of a trainer's training, an external strategy, the validation
	// examples and the nodes' own models. All other metrics come from the round's evaluation.
	Metrics  map[string]float64 `json:"metrics,omitempty"`
	Warnings []string           `json:"warnings,omitempty"`
}

// maxNotes limits Result.Notes, because every round may have a different warning.
const maxNotes = 20

const saturationWarning = "compression.range is too small, so updates were clipped; set a larger " +
	"range"

// recordRoundMetrics adds metrics to the current round. The names must include their prefix. Call
// it on the goroutine that runs the rounds.
func (t *trial) recordRoundMetrics(metrics map[string]float64) {
	for _, name := range slices.Sorted(maps.Keys(metrics)) {
		t.recordMetric(name, metrics[name])
	}
}

func (t *trial) recordMetric(name string, value float64) {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		t.warn(fmt.Sprintf("the metric %.50q was dropped, because it is not finite", name))
		return
	}
	if t.details.Metrics == nil {
		t.details.Metrics = map[string]float64{}
	}
	t.details.Metrics[name] = value
}

// warn adds a warning to the current round and to the result's notes. Call it on the goroutine that
// runs the rounds.
func (t *trial) warn(text string) {
	t.details.Warnings = appendNew(t.details.Warnings, text)
	if len(t.result.Notes) < maxNotes {
		t.result.Notes = appendNew(t.result.Notes, text)
	}
}

// warnIfUnchanged adds a note if a finished run still has its initial weights.
func (t *trial) warnIfUnchanged() {
	r := t.result
	// The digests usually show a change, which saves building the initial model again.
	changed := slices.ContainsFunc(r.Series, func(m Measurement) bool {
		return m.ModelDigest != r.ModelDigest
	})
	if t.rounds > 0 && !changed && slices.Equal(t.lastModel, t.initialParams()) {
		r.Notes = appendNew(r.Notes, stopping.UnchangedNote)
	}
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// finishDetails moves the current round's metrics and warnings to p and to the result.
func (t *trial) finishDetails(p *Point) {
	r := t.result
	if n := len(r.Validation); n > 0 && r.Validation[n-1].Round == p.Round {
		v := r.Validation[n-1]
		t.recordMetric("validation.loss", v.Loss)
		if v.Value != nil {
			t.recordMetric("validation."+t.task().Figures()[0].Key, *v.Value)
		}
	}
	d := t.details
	d.Round, t.details = p.Round, RoundDetails{}
	if p.Round == min(1, t.rounds) {
		// Notes about the experiment's settings belong to the first round.
		for _, note := range r.Notes {
			d.Warnings = appendNew(d.Warnings, note)
		}
	}
	if p.Skipped != "" {
		d.Warnings = append(d.Warnings, "round skipped: "+p.Skipped)
	}
	if p.Saturated > 0 {
		d.Warnings = append(d.Warnings, saturationWarning)
	}
	if d.Metrics != nil || d.Warnings != nil {
		p.Details, r.Details = &d, append(r.Details, d)
	}
}
