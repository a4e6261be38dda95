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
// leakage. Jobs that already run unchanged only cause a warning, so that their nodes keep serving.
func (d *deployment) checkLabelInputs() error {
	for _, j := range d.jobs {
		for _, other := range d.jobs {
			err := j.checkLabelOf(other)
			switch {
			case err == nil:
			case j.runsUnchanged() && other.runsUnchanged():
				d.warn(err)
			default:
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

// runsUnchanged reports whether an earlier start applied the job's current files. It assumes so if
// up.json was lost.
func (j *folderJob) runsUnchanged() bool {
	for _, r := range j.state.records() {
		if len(r.Shops) > 0 || r.Job.Name != "" {
			return j.jobOnDisk.sameFiles(j.record.Job)
		}
	}
	return j.folder.Started()
}
