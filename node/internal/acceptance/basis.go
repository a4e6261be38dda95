package acceptance

import (
	"cmp"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Basis holds the training settings of a release that determine on which of a node's rows the
// release may be evaluated.
type Basis struct {
	// Train is the range of rows that the release was trained on.
	Train      review.Window `json:"train,omitzero"`
	Validation review.Window `json:"judge,omitzero"`
	// Private is true if a differentially private job trained the release on this node's rows,
	// including some of its validation rows.
	Private bool `json:"private,omitempty"`
	// Days is the number of recent days whose rows the private job read. 0 means no limit.
	Days int `json:"days,omitempty"`
	// ReplacesPlain is true if the release comes from a private job and succeeds a release of a
	// non-private job. The node then accepts it without comparing the two.
	ReplacesPlain bool `json:"replaces_plain,omitempty"`

	Personalise bool `json:"personalise,omitempty"` // whether the job enables personal models
	// Release is the release's version. It is 0 if an older version of choir downloaded the
	// release, because older versions did not save this information.
	Release uint64 `json:"release,omitempty"`

	// If set, this range of rows is used instead of both b.Train and b.Validation. Only
	// ForPersonalModel sets it.
	since review.Window
}

// BasisOf returns the evaluation settings (Basis) that the coordinator sent with a release. It
// returns an error if the range of training or validation rows is invalid.
func BasisOf(r *choirv1.Release) (Basis, error) {
	b := Basis{Train: review.WindowOf(r.TrainWindow), Validation: review.WindowOf(r.JudgeWindow),
		Days: int(min(r.WindowDays, 1<<16)), Personalise: r.Personalise, ReplacesPlain: r.ReplacesPlain}
	return b, cmp.Or(b.Train.Check(), b.Validation.Check())
}

// ForPersonalModel returns a copy of b that selects the rows for training a personal model at the
// given time. Unlike b, the copy includes validation rows on which a private job has trained. These
// rows are still usable, because the job's noise prevented the release from memorising them.
func (b Basis) ForPersonalModel(now time.Time) Basis {
	b.Private = false
	if b.Days > 0 {
		b.since = review.Window{At: max(now.AddDate(0, 0, -b.Days).UnixMilli(), 0), Newest: 1}
	}
	return b
}

// freshPeriod applies after a job has detected concept drift. Rows from before the detection are
// then used for evaluation only for this long after their arrival. The period is long enough that a
// node with weekly imports still has rows to use.
const freshPeriod = 8 * 24 * time.Hour

// FollowsDrift reports whether the job has detected concept drift and trained only on the rows
// after it.
func (b Basis) FollowsDrift() bool { return !b.Train.All() }

// apply restricts the reader to the rows on which the release may be evaluated.
//
// If the job has detected concept drift, the rows that arrived before the detection may all be
// outdated. Such rows are skipped once they are older than freshPeriod. Otherwise a node that
// receives no new rows would reject every valid release indefinitely.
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
// release. Rows are excluded if a private job has trained on them, or if they predate concept
// drift. The result is "" if enough rows remain, or if the node had too few to begin with.
func (b Basis) whyNotEvaluated(rows *examples.Reader) string {
	if !b.Private && !b.FollowsDrift() || rows.Snapshot().Count(store.Validation) < minRows {
		return ""
	}
	switch n, err := rows.Count(store.Validation); {
	// Either enough rows remain, or the table cannot be read. The node's status reports a damaged
	// table separately, so neither case needs a message.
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
