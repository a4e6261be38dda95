package state

import (
	"choir.example/internal/job/jobspec"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// parsedSpec is what the JSON inside a job's specification says. It follows from the specification
// alone, so snapshots leave it out. It never changes, and all versions of a job share it.
type parsedSpec struct {
	declared jobspec.Declared
	task     task.Task
}

func parseSpec(spec *choirv1.JobSpec) *parsedSpec {
	return &parsedSpec{jobspec.Declare(spec), jobspec.Task(spec)}
}

// parsedSpec returns what was parsed when the job was submitted or restored from a snapshot. It
// parses the specification of a job that a program has made itself.
func (j *Job) parsedSpec() *parsedSpec {
	if j.parsed == nil {
		return parseSpec(j.MustSpec())
	}
	return j.parsed
}

// Declared returns what the job's family and protection declare. Its type is internal to choir, and
// may change.
func (j *Job) Declared() jobspec.Declared { return j.parsedSpec().declared.Since(j.Began) }

// task returns what the job's model is asked.
func (j *Job) task() task.Task { return j.parsedSpec().task }

// UsesSyntheticRows reports whether the job's gates compare its variants on synthetic rows.
func UsesSyntheticRows(spec *choirv1.JobSpec) bool { return jobspec.Declare(spec).Synthetic }

// Mechanism names a job's noise in the charges of its rounds.
func Mechanism(spec *choirv1.JobSpec) string { return jobspec.Declare(spec).Protection.Noise }
