package jobspec

import (
	"choir.example/fedavg"
	"choir.example/model/data"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// Job is a parsed job specification. Nodes train by it and coordinators combine updates by it.
type Job struct {
	*fedavg.Algorithm
	Schema *data.Schema // schema of the rows; nil if examples are tensors
	Task   task.Task    // what the model is asked
}

// Builder makes an algorithm from a specification. It is Algorithm, or a function of an experiment
// whose algorithm has parts that no specification can name.
type Builder func(spec *choirv1.JobSpec) (*fedavg.Algorithm, error)

// Parse parses a specification. If build is nil, Parse uses Algorithm.
func Parse(spec *choirv1.JobSpec, build Builder) (j Job, err error) {
	if j.Schema, err = Schema(spec); err != nil {
		return j, err
	}
	j.Task = Task(spec)
	if build == nil {
		j.Algorithm, err = algorithmFor(spec, j.Schema)
	} else {
		j.Algorithm, err = build(spec)
	}
	return j, err
}

// Task returns what a job's model is asked, for judging its sums. Unlike Parse it also reads
// schemas of other versions.
func Task(spec *choirv1.JobSpec) task.Task {
	if spec.Examples != nil {
		return task.ForClasses(int(min(spec.Examples.Outputs, 2)))
	}
	return task.ByKind(task.LabelKind(spec.Schema))
}
