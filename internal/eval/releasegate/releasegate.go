// Package releasegate decides what becomes of a new model. The same function decides for every run of
// every job and for pushed models, whether nodes have sent evaluations or differences, or the leader
// has measured public rows:
//
//	d := releasegate.Decide(evidence)
//	if d.Outcome != releasegate.Released {
//		fmt.Println(d.Why)
//	}
//
// The leader decides and the Raft log records the result, so these rules may change between versions.
package releasegate

import (
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/reasons"
	"choir.example/model/task"
)

// Outcome is what becomes of a model. The Raft log stores these values.
type Outcome string

const (
	// Released means that nodes receive the variants that pass their quality gates.
	Released Outcome = "released"
	// Lost means that a recurring job's model is discarded, because it is no better than the one that
	// the job continued.
	Lost Outcome = "lost"
	// Held means that the model is stored but not served. It is clearly worse than the served release
	// or its baseline, or could not be compared. An operator can publish it anyway, unless it has no
	// metric: all its variants then fail their quality gates.
	Held Outcome = "held"
)

// Evidence is all that is known about a new model. All its scores come from the same rows.
type Evidence struct {
	Task     task.Task
	Variants []Variant // float32 first
	// ChecksPredictions is true if quality gates also compare the variants' predictions.
	ChecksPredictions bool

	Rival *Rival // nil if the model faces only its baseline
	Run   *Run   // nil unless a recurring job has continued the served release
	// Review is the nodes' row-by-row comparison with the served release. It is zero if there was none.
	Review review.Model

	// MinNodes is the number of nodes that must have evaluated a variant. It is 0 for public rows.
	MinNodes uint32
	// IsSynthetic is true if the rows were generated, and so say nothing about the model's quality.
	IsSynthetic bool
	// HidesFigures is true if the scores are masked sums over nodes that do not form complete fixed
	// sets. Two such sums could be subtracted, so no reason quotes them.
	HidesFigures bool

	Log *scorecard.Log // nil unless the model recommends from baskets or events
	// IsMixed is true for a forecast of totals. Nodes serve it in a mix with their baselines, whose
	// weights follow their errors, so it is never held for trailing them.
	IsMixed bool
}

// Variant is one form of the new model, such as int8.
type Variant struct {
	Name string
	Gate int64 // how much worse than float32 it may be, in millionths
	Score
}

// Rival is the newest release under the model's name.
type Rival struct {
	Version uint64
	Score
	// Incomparable says why the release has no score, and is empty if it has one.
	Incomparable string
	// NeedsRecentRows is true if the release was trained on recent rows only, and no complete fixed set
	// has compared the two models on those.
	NeedsRecentRows bool
}

// Run describes a run whose model must be better than the release that it continued.
type Run struct {
	Served Score
	Margin int32 // see review.Plan
	// IsTrial is true for an extra run that nobody asked for.
	IsTrial bool
}

// Decision is the result of Decide.
type Decision struct {
	Outcome Outcome
	Why     *reasons.Reason // nil if the model is released
	// Withheld says for each variant why it fails its quality gate, or is "" if it passes.
	Withheld []string
}

// Decide returns whether a model is released, lost or held.
func Decide(e Evidence) Decision {
	var withheld []string
	for _, v := range e.Variants {
		withheld = append(withheld, e.whyWithheld(v))
	}
	lost := e.whyLost()
	held := e.whyHeld()
	switch {
	// A loser that is also held is kept, so that an operator can inspect and publish it. A trial's is
	// not, because nobody asked for its model.
	case lost != nil && (held == nil || e.Run.IsTrial):
		return Decision{Lost, reasons.New(reasons.NotReleased, lost), withheld}
	case held != nil:
		return Decision{Held, held, withheld}
	// Float32 is compared with itself, so it fails its quality gate only if it has no usable metric.
	case withheld[0] != "":
		return Decision{Held, reasons.New(reasons.NoMetric, e.Task.Figures()[0].Title), withheld}
	}
	return Decision{Released, nil, withheld}
}

// Explain says that a release is held, why, and how to publish it. The result is for display only.
func Explain(name string, version uint64, why *reasons.Reason) *reasons.Reason {
	fix := reasons.New(reasons.FixRelease, version, name)
	return reasons.New(reasons.ReleaseHeld, version, why, fix)
}

// own returns the score of the new model.
func (e Evidence) own() Score { return e.Variants[0].Score }
