package erasure

import (
	"slices"
	"time"

	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// ReleasesThatLearnt returns those of a node's releases that have a round behind them which read a
// table after an owner's rows came into it. sent says when the node sent a round's update. Where
// the table or the time is not known, it names a release rather than miss one.
func ReleasesThatLearnt(
	o *store.Owned, all []*choirv1.LearntRelease,
	sent func(job string, round uint64) (time.Time, bool),
) (releases []store.OwnedRelease) {
	read := func(l *choirv1.Lesson) bool {
		at, known := sent(l.Job, l.Round)
		if !known {
			at = time.UnixMilli(l.EndMs)
		}
		return slices.ContainsFunc(o.Tables, func(t store.OwnedRows) bool {
			return (l.Table == "" || l.Table == t.Name) && !t.Since.IsZero() && !t.Since.After(at)
		})
	}
	for _, r := range all {
		if slices.ContainsFunc(r.Lessons, read) {
			releases = append(releases, store.OwnedRelease{Model: r.Model, Version: r.Version})
		}
	}
	return releases
}
