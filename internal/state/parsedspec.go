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

// parsedSpec returns the parsed form of the job's specification. It is normally cached, from when
// the job was submitted or read from a snapshot. A Job that was constructed directly has no cache,
// so each call parses the specification.
func (j *Job) parsedSpec() *parsedSpec {
	if j.parsed == nil {
		return parseSpec(j.MustSpec())
	}
	return j.parsed
}

// Declared returns the job's capabilities and requirements, such as whether its updates are masked.
// They follow from the kind of model and the privacy settings. The result's type is internal to
// choir and may change.
func (j *Job) Declared() jobspec.Declared { return j.parsedSpec().declared.Since(j.Began) }

// task returns the job's kind of prediction task, such as classification or regression. The task
// determines which metrics apply.
func (j *Job) task() task.Task { return j.parsedSpec().task }

// Mechanism returns the name of the differential privacy mechanism that adds noise to a job's
// updates. The Charge command of each round must contain this name.
func Mechanism(spec *choirv1.JobSpec) string { return jobspec.Declare(spec).Protection.Noise }
