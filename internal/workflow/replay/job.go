package replay

import "choir.example/internal/job"

// AdaptJob modifies a job description for a replay: the job runs after each period and publishes
// its releases to all nodes at once. Nodes serve only int8 or float32, so the other variants are
// skipped or made as cheap as possible.
func AdaptJob(d *job.Description) {
	d.Every, d.Publish, d.Canary, d.Where, d.Start = Day, "", 0, "", ""
	d.Prune, d.StudentRows, d.StudentEpochs = 0, 1, 0
	if d.Student.Name == "" && len(d.Student.Layers) == 0 {
		d.StudentHidden = 1
	}
}
