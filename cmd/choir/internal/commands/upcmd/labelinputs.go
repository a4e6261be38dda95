package upcmd

import (
	"fmt"
	"slices"
	"strconv"

	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// checkLabelInputs refuses to start if one job's label is another's input, which is probably
// leakage.
func (d *deployment) checkLabelInputs() error {
	for _, j := range d.jobs {
		for _, other := range d.jobs {
			if err := j.checkLabelOf(other); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkLabelOf returns an error if another job's label is an unconfirmed input of this job.
func (j *folderJob) checkLabelOf(other *folderJob) error {
	k := schemas.FieldIndex(j.schema, other.schema.Label)
	if k < 0 || k == schemas.LabelIndex(j.schema) || !j.schema.Columns[k].Feature() {
		return nil
	}
	confirms := func(name string) bool { return schemas.FieldIndex(j.schema, name) == k }
	if slices.ContainsFunc(j.shopsFile.Known, confirms) {
		return nil
	}
	err := fmt.Errorf("column %s is the label of job %s, but an input of job %s", other.schema.Label,
		other.jobOnDisk.Name, j.jobOnDisk.Name)
	return usererr.WithHint(err, fmt.Sprintf("move it from columns to ignore in %s; if its value is "+
		"known at prediction time, add known: [%s] to %s; see docs/how-to/up.md#run-several-jobs",
		j.job.SchemaFile, strconv.Quote(other.schema.Label), shopsfile.Name))
}
