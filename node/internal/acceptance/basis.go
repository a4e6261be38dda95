package acceptance

import (
	"cmp"
	"time"

	"choir.example/internal/eval/review"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Basis says on which of a node's rows a release is judged.
type Basis struct {
	Train      review.Window `json:"train,omitzero"` // the rows that it has learnt from
	Validation review.Window `json:"judge,omitzero"`
	// whether a private job made it from this node's rows, which include some validation rows
	Private bool `json:"private,omitempty"`
	Days    int  `json:"days,omitempty"` // that job read the rows of so many days; 0: no such limit
	// whether its job is private, and does not compete with releases that are not
	ReplacesPlain bool `json:"replaces_plain,omitempty"`

	Personalise bool `json:"personalise,omitempty"` // whether its job wants it adapted to these rows
	// the release's version; 0 if an earlier program has fetched it, and knew no basis
	Release uint64 `json:"release,omitempty"`

	since review.Window // replaces both windows; see ForPersonalModel
}

// BasisOf returns the basis that a coordinator names for a release.
func BasisOf(r *choirv1.Release) (Basis, error) {
	b := Basis{Train: review.WindowOf(r.TrainWindow), Validation: review.WindowOf(r.JudgeWindow),
		Days: int(min(r.WindowDays, 1<<16)), Personalise: r.Personalise, ReplacesPlain: r.ReplacesPlain}
	return b, cmp.Or(b.Train.Check(), b.Validation.Check())
}

// ForPersonalModel returns the basis of a personal model that is trained now. It may use the
// validation rows that a private job has read, because noise has kept the release from learning
// them by heart.
func (b Basis) ForPersonalModel(now time.Time) Basis {
	b.Private = false
	if b.Days > 0 {
		b.since = review.Window{At: max(now.AddDate(0, 0, -b.Days).UnixMilli(), 0), Newest: 1}
	}
	return b
}

// freshPeriod is how long a row counts after its arrival, whatever a coordinator says of a change.
// It spans the pause between two weekly imports.
const freshPeriod = 8 * 24 * time.Hour

// FollowsDrift reports whether the job has found a change, and forgotten the rows before it.
func (b Basis) FollowsDrift() bool { return !b.Train.All() }

// apply chooses the rows. Those that the node had before a change was found may all be from before
// that change. A node that gets no others would refuse every right release for ever, so they count
// only while they are fresh.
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

// whyNotEvaluated tells the owner why the basis leaves too few of the node's validation rows. It is
// empty if it does not.
func (b Basis) whyNotEvaluated(rows *examples.Reader) string {
	if !b.Private && !b.FollowsDrift() || rows.Snapshot().Count(store.Validation) < minRows {
		return ""
	}
	switch n, err := rows.Count(store.Validation); {
	case err != nil || n >= minRows: // the status names damage
		return ""
	case b.Private:
		return "a private job has read this node's validation rows; import others with " +
			"choir data import --part validation"
	}
	return "the job has found a change, and this node's validation rows are older; import newer " +
		"rows, or give feedback"
}

// ageNote tells the owner if a refusal rests on old rows alone. It changes what the reader reads.
func (b Basis) ageNote(rows *examples.Reader) string {
	noneSince := func(t time.Time) bool {
		rows.ArrivedSince(t)
		n, err := rows.Count(store.Validation)
		return err == nil && n == 0
	}
	switch {
	case noneSince(freshSince(rows)):
		return "; these rows arrived over 8 days ago, and newer ones may speak for it"
	case b.FollowsDrift() && noneSince(time.UnixMilli(b.Train.At)):
		return "; these rows arrived before the job found a change, so they count for only 8 days"
	}
	return ""
}
