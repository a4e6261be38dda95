package acceptance

import (
	"cmp"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Basis determines which of a node's rows are used to evaluate a release.
type Basis struct {
	Train      review.Window `json:"train,omitzero"` // rows that the release was trained on
	Validation review.Window `json:"judge,omitzero"`
	// Private is true if a differentially private job trained the release on this node's rows,
	// including some of its validation rows.
	Private bool `json:"private,omitempty"`
	Days    int  `json:"days,omitempty"` // days of rows that the private job read; 0 means no limit
	// ReplacesPlain is true if the release comes from a private job and replaces a non-private
	// release without being compared with it.
	ReplacesPlain bool `json:"replaces_plain,omitempty"`

	Personalise bool `json:"personalise,omitempty"` // whether the job enables personal models
	// Release is the release's version. It is 0 if the release was fetched by an older version of
	// choir, which did not record a basis.
	Release uint64 `json:"release,omitempty"`

	since review.Window // if set, overrides the Train and Validation windows; see ForPersonalModel
}

// BasisOf returns the basis that the coordinator specifies for a release. It returns an error if a
// row window is invalid.
func BasisOf(r *choirv1.Release) (Basis, error) {
	b := Basis{Train: review.WindowOf(r.TrainWindow), Validation: review.WindowOf(r.JudgeWindow),
		Days: int(min(r.WindowDays, 1<<16)), Personalise: r.Personalise, ReplacesPlain: r.ReplacesPlain}
	return b, cmp.Or(b.Train.Check(), b.Validation.Check())
}

// ForPersonalModel returns the basis for a personal model that is trained at the given time. A
// personal model may use validation rows that a private job has read, because the noise has
// prevented the release from memorising them.
func (b Basis) ForPersonalModel(now time.Time) Basis {
	b.Private = false
	if b.Days > 0 {
		b.since = review.Window{At: max(now.AddDate(0, 0, -b.Days).UnixMilli(), 0), Newest: 1}
	}
	return b
}

// freshPeriod is the time after its arrival during which a row is used for evaluation even if the
// coordinator reports concept drift. It is long enough to cover weekly imports.
const freshPeriod = 8 * 24 * time.Hour

// FollowsDrift reports whether the job has detected concept drift and trained only on the rows
// after it.
func (b Basis) FollowsDrift() bool { return !b.Train.All() }

// apply restricts the reader to the rows that the basis selects.
//
// If the job has detected concept drift, the rows that arrived before the detection may all be
// outdated. They are therefore used only for freshPeriod after their arrival. Without this limit, a
// node that receives no newer rows would reject every valid release indefinitely.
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

// whyNotEvaluated returns a message for the node owner if the basis excludes so many validation
// rows that a release cannot be evaluated. Otherwise it returns "".
func (b Basis) whyNotEvaluated(rows *examples.Reader) string {
	if !b.Private && !b.FollowsDrift() || rows.Snapshot().Count(store.Validation) < minRows {
		return ""
	}
	switch n, err := rows.Count(store.Validation); {
	case err != nil || n >= minRows: // damaged tables are reported elsewhere in the status
		return ""
	case b.Private:
		return "cannot evaluate releases, because a private job has read this node's validation rows; " +
			"import new ones with choir data import --part validation"
	}
	return "the job detected concept drift, and this node's validation rows predate it; import " +
		"newer rows or submit feedback"
}

// ageNote returns a note for the node owner if a rejection is based only on old rows, and otherwise
// "". As a side effect, it changes which rows the reader selects.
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
