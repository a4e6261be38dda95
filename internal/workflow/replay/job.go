package replay

import "choir.example/internal/job"

// AdaptJob makes a job run after each period, and give its releases to all nodes. Nodes serve int8
// or float32, so the other variants are left out or made as cheap as can be.
func AdaptJob(d *job.Description) {
	d.Every, d.Publish, d.Canary, d.Where, d.Start = Day, "", 0, "", ""
	d.Prune, d.StudentRows, d.StudentEpochs = 0, 1, 0
	if d.Student.Name == "" && len(d.Student.Layers) == 0 {
		d.StudentHidden = 1
	}
}
