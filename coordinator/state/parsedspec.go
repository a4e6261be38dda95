package state

import (
	"choir.example/internal/job/jobspec"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// parsedSpec holds the parsed form of the JSON inside a job's specification. It is derived from the
// specification, so snapshots omit it. It is immutable and shared by all copies of a job.
type parsedSpec struct {
	declared jobspec.Declared
	task     task.Task
}

func parseSpec(spec *choirv1.JobSpec) *parsedSpec {
	return &parsedSpec{jobspec.Declare(spec), jobspec.Task(spec)}
}

// parsedSpec returns the result that was cached when the job was submitted or read from a snapshot.
// For a Job that was constructed directly, it parses the specification on each call.
func (j *Job) parsedSpec() *parsedSpec {
	if j.parsed == nil {
		return parseSpec(j.MustSpec())
	}
	return j.parsed
}

// Declared returns the capabilities and requirements of the job's model family and privacy
// protection. The result's type is internal to choir and may change.
func (j *Job) Declared() jobspec.Declared { return j.parsedSpec().declared.Since(j.Began) }

// task returns the job's prediction task, which defines its metrics.
func (j *Job) task() task.Task { return j.parsedSpec().task }

// UsesSyntheticRows reports whether the job's quality gates compare its variants on synthetic rows.
func UsesSyntheticRows(spec *choirv1.JobSpec) bool { return jobspec.Declare(spec).Synthetic }

// Mechanism returns the name of a job's noise mechanism, as used in the Charge commands of its
// rounds.
func Mechanism(spec *choirv1.JobSpec) string { return jobspec.Declare(spec).Protection.Noise }
