package acceptance

import (
	"cmp"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Basis describes how a release was trained. A node uses it to select the rows on which it may
// evaluate the release.
type Basis struct {
	// Train is the range of rows that the release was trained on.
	Train      review.Window `json:"train,omitzero"`
	Validation review.Window `json:"judge,omitzero"`
	// The `Private` field is true if the release comes from a differentially private job that
	// trained on this node's rows. Such a job also trains on some validation rows.
	Private bool `json:"private,omitempty"`
	// Days is the number of recent days whose rows the private job read. 0 means no limit.
	Days int `json:"days,omitempty"`
	// ReplacesPlain is true if the release comes from a private job and succeeds a release of a
	// non-private job. The node then accepts it without comparing the two.
	ReplacesPlain bool `json:"replaces_plain,omitempty"`

	Personalise bool `json:"personalise,omitempty"` // whether the job enables personal models
	// Release is the version number of the release. It is 0 if the release was downloaded by an
	// older choir binary, which did not save the number.
	Release uint64 `json:"release,omitempty"`
	// Rollback is true if the release restores the model of an earlier one.
	Rollback bool   `json:"rollback,omitempty"`
	Restores uint64 `json:"restores,omitempty"` // the version of that earlier release

	// The `since` field is an optional range of rows that overrides both the training range and the
	// validation range. Only ForPersonalModel sets it.
	since review.Window
}

// BasisOf returns the evaluation settings (Basis) that the coordinator sent with a release. It
// returns an error if the range of training or validation rows is invalid.
func BasisOf(r *choirv1.Release) (Basis, error) {
	b := Basis{Train: review.WindowOf(r.TrainWindow), Validation: review.WindowOf(r.JudgeWindow),
		Days: int(min(r.WindowDays, 1<<16)), Personalise: r.Personalise,
		ReplacesPlain: r.ReplacesPlain}
	// A forced release copies a held one, which no node has served.
	if r.From > 0 && !r.Forced {
		b.Rollback = true
		b.Restores = r.From
	}
	return b, cmp.Or(b.Train.Check(), b.Validation.Check())
}

// ForPersonalModel returns a copy of b that selects the rows for training a personal model at the
// given time. The copy does not exclude the validation rows that a private job has trained on. The
// job's noise prevented the release from memorising those rows, so they are still usable.
func (b Basis) ForPersonalModel(now time.Time) Basis {
	b.Private = false
	if b.Days > 0 {
		b.since = review.Window{At: max(now.AddDate(0, 0, -b.Days).UnixMilli(), 0), Newest: 1}
	}
	return b
}

// freshPeriod is the maximum age of an evaluation row that arrived before the job detected concept
// drift. The age is measured from the row's arrival. The limit is high enough that a node with
// weekly imports still has rows to use.
const freshPeriod = 8 * 24 * time.Hour

// FollowsDrift reports whether the job has detected concept drift and trained only on the rows
// after it.
func (b Basis) FollowsDrift() bool { return !b.Train.All() }

// apply restricts the reader to the rows on which the release may be evaluated.
//
// If the job has detected concept drift, apply skips rows that arrived before the detection and are
// older than freshPeriod. These rows may be outdated. A node that had only such rows would
// otherwise reject every valid release.
func (b Basis) apply(rows *examples.Reader) {
	rows.SetWindows(cmp.Or(b.since, b.Train), cmp.Or(b.since, b.Validation))
	rows.SetMinRows(store.Validation, minRows)
	if b.Private {
		rows.ExcludeTrained()
	}
	if b.FollowsDrift() {
		rows.ArrivedSince(time.UnixMilli(min(b.Train.At, freshSince(rows).UnixMilli())))
	}
}

func freshSince(rows *examples.Reader) time.Time { return rows.Snapshot().Now().Add(-freshPeriod) }

// whyNotEvaluated explains to the node owner why too few validation rows remain to evaluate a
// release. There are two possible causes: a private job has trained on the rows, or the rows
// predate concept drift. The result is "" if enough rows remain, or if the node had too few even
// before any were excluded.
func (b Basis) whyNotEvaluated(rows *examples.Reader) string {
	if !b.Private && !b.FollowsDrift() || rows.Snapshot().Count(store.Validation) < minRows {
		return ""
	}
	switch n, err := rows.Count(store.Validation); {
	// No message is needed if enough rows remain. A read error is ignored too, because the node's
	// status already reports damaged tables.
	case err != nil || n >= minRows:
		return ""
	case b.Private:
		return "cannot evaluate releases, because a private job has read this node's validation rows; " +
			"import new ones with choir data import --part validation"
	}
	return "the job detected concept drift, and this node's validation rows predate it; import " +
		"newer rows or submit feedback"
}

// ageNote returns a note to append to the message about a rejected release. The note warns the node
// owner that the release was evaluated only on old rows. It is "" if some rows were recent. As a
// side effect, ageNote changes which rows the reader selects.
func (b Basis) ageNote(rows *examples.Reader) string {
	noneSince := func(t time.Time) bool {
		rows.ArrivedSince(t)
		n, err := rows.Count(store.Validation)
		return err == nil && n == 0
	}
	switch {
	case noneSince(freshSince(rows)):
		return "; these rows arrived over 8 days ago, and newer rows may favour the new release"
	case b.FollowsDrift() && noneSince(time.UnixMilli(b.Train.At)):
		return "; these rows arrived before the job detected concept drift, so the node uses them for " +
			"evaluation for only 8 days"
	}
	return ""
}
