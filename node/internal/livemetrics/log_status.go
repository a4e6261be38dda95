package livemetrics

import (
	"fmt"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/inputchange"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/format"
)

// LogStatus describes a model's prediction log for the node owner.
type LogStatus struct {
	Enabled bool `json:"enabled"` // whether the table's schema sets logPredictions
	// InUse is true if the live metric scores logged predictions, and false if it scores imported rows.
	InUse       bool  `json:"in_use"`
	Predictions int64 `json:"predictions"`
	Open        int64 `json:"open"` // predictions without a final outcome

	SinceStart predictionlog.Counts `json:"since_start"`
	Inputs     inputchange.Result   `json:"inputs"`
}

// logStatus returns nil for a recommender.
func (w *Monitor) logStatus(name string, h history) *LogStatus {
	if livequality.KindOf(h.Metric) == schemas.ID {
		return nil
	}
	_, open, closed := countOutcomes(h.Log.Periods)
	return &LogStatus{h.Log.Enabled, h.Log.InUse, open + closed, open, w.Recorder.Counts(name),
		h.Log.Inputs}
}

func (l *LogStatus) isEmpty() bool {
	return l == nil || l.Predictions == 0 && l.SinceStart == predictionlog.Counts{}
}

// lines describes the log. `scored` says whether the model has a live metric.
func (l *LogStatus) lines(scored, all bool) (lines []string) {
	const rescored = "the live metric scores imported rows, not the predictions that were served; "
	switch {
	case l == nil:
		return nil
	case scored && !l.Enabled:
		lines = append(lines, rescored+"for those, the table needs logPredictions: true, and a "+
			"key, an order number or a time")
	case scored && !l.InUse:
		lines = append(lines, rescored+"too few logged predictions have a recent outcome")
	}
	if l.Predictions > 0 {
		line := fmt.Sprintf("the log has %s, of which %.0f %% are still open",
			format.Count(l.Predictions, "prediction"), 100*float64(l.Open)/float64(l.Predictions))
		if l.Predictions >= predictionlog.Capacity {
			line += "; it is full, and keeps a sample"
		}
		lines = append(lines, line)
	}
	skipped := func(n int, why string) {
		if n > 0 {
			lines = append(lines, fmt.Sprintf("did not log %s since the node started, because %s",
				format.Count(n, "prediction"), why))
		}
	}
	skipped(l.SinceStart.Known, "the table already had the outcome; "+livequality.OpenRowsHint)
	skipped(l.SinceStart.NoKey, "the request lacked a usable key, order number or time")
	skipped(l.SinceStart.NoOwner, "the request named neither an owner nor a stored key or order")
	skipped(l.SinceStart.Lost, "the table was busy or could not be written")
	const maxChanges = 5
	for i, c := range l.Inputs.Changes {
		if !all && !c.Late && i >= maxChanges {
			return append(lines, "add --all to list the other inputs that changed")
		}
		lines = append(lines, c.String())
	}
	return lines
}
