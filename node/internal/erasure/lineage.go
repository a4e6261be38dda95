package erasure

import (
	"slices"
	"time"

	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// AddAffectedModels adds to o the releases and jobs that may have been trained on a customer's
// rows. A model is affected if it depends on a round that read a table after those rows were added.
// The function `sent` returns the time at which the node sent its update for a round. If a round's
// table or time is unknown, AddAffectedModels errs on the side of including the model.
func AddAffectedModels(
	o *store.Owned, all *choirv1.LearntReply, sent func(job string, round uint64) (time.Time, bool),
) {
	read := func(l *choirv1.Lesson) bool {
		at, known := sent(l.Job, l.Round)
		if !known {
			at = time.UnixMilli(l.EndMs)
		}
		return slices.ContainsFunc(o.Tables, func(t store.OwnedRows) bool {
			return (l.Table == "" || l.Table == t.Name) && !t.Since.IsZero() && !t.Since.After(at)
		})
	}
	for _, r := range all.GetReleases() {
		if slices.ContainsFunc(r.Lessons, read) {
			o.Releases = append(o.Releases, store.OwnedRelease{Model: r.Model, Version: r.Version})
		}
	}
	for _, r := range all.GetDoubtful() {
		release := store.OwnedRelease{Model: r.Model, Version: r.Version}
		if slices.ContainsFunc(r.Lessons, read) && !slices.Contains(o.Releases, release) {
			o.UncertainReleases = append(o.UncertainReleases, release)
		}
	}
	for _, j := range all.GetJobs() {
		if slices.ContainsFunc(j.Lessons, read) {
			o.Jobs = append(o.Jobs, j.Job)
		}
	}
}
