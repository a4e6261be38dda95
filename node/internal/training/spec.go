package training

import (
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// Task is a task whose job has been read. Make it once, when the task arrives, and pass it along.
type Task struct {
	*choirv1.Task
	Spec *Spec
}

// NewTask reads a task's job. It refuses nothing; Trainer.Check does.
func NewTask(t *choirv1.Task) Task {
	s := readSpec(t.Job)
	s.began, s.Declared = t.Began, s.Declared.Since(t.Began)
	return Task{t, s}
}

// With returns the task for a copy of itself that differs only in its job's schema.
func (t Task) With(whole *choirv1.Task) Task {
	spec := *t.Spec
	spec.JobSpec = whole.Job
	return Task{whole, &spec}
}

// maxRoundMs is a week: no round takes longer.
const maxRoundMs = 7 * 24 * 3600 * 1000

// TimeLeft returns how long the round had left when the task was sent.
func (t Task) TimeLeft() time.Duration {
	return time.Duration(min(t.RemainingMs, maxRoundMs)) * time.Millisecond
}

// Spec is a job's specification with all that follows from it without compiling a model.
type Spec struct {
	*choirv1.JobSpec
	Declared jobspec.Declared

	began     uint64         // as in the task
	privacy   fedavg.Privacy // all that the job states
	malformed error          // why its settings cannot be read
	guard     guard
	backend   backend
}

func readSpec(job *choirv1.JobSpec) *Spec {
	s := &Spec{JobSpec: job, Declared: jobspec.Declare(job), guard: plainGuard{},
		backend: builtinBackend{}}
	if s.IsPrivate() {
		s.guard = privateGuard{}
	}
	if s.Declared.Family.Has(capability.Trainer) && !s.Declared.Query {
		s.backend = externalBackend{}
	}
	settings, err := jobspec.Settings(job)
	if err != nil {
		s.malformed = err
		return s
	}
	s.privacy = settings.Privacy
	return s
}

// IsPrivate reports whether the job has differential privacy.
func (s *Spec) IsPrivate() bool { return s.Declared.Privacy.Protects() }

// Clip returns the norm to which the job clips updates, 0 if it does not.
func (s *Spec) Clip() float64 { return s.privacy.Clip }

// Stage returns what the node reports while it computes.
func (s *Spec) Stage() choirv1.Stage { return s.backend.stage() }
