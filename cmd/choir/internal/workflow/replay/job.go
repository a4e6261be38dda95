package replay

import "choir.example/internal/job"

// AdaptJob modifies a job description for a replay of historical data. The job runs once per
// replayed period, and publishes each release to all nodes at once. Nodes in a replay serve only
// the int8 or float32 variant. The other variants are therefore skipped, or built as cheaply as
// possible.
func AdaptJob(d *job.Description) {
	d.Every, d.Publish, d.Canary, d.Where, d.Start = Day, "", 0, "", ""
	d.At, d.KeepReleases = "", 0
	d.Prune, d.StudentRows, d.StudentEpochs = 0, 1, 0
	if d.Student.Name == "" && len(d.Student.Layers) == 0 {
		d.StudentHidden = 1
	}
}
