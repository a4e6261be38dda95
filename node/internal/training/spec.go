package training

import (
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Task holds a task message from the coordinators, together with its parsed job specification. Call
// NewTask only once for each message, and reuse the result.
type Task struct {
	*choirv1.Task
	Spec *Spec
}

// NewTask parses a task's job. It never fails; Trainer.Check reports any errors.
func NewTask(t *choirv1.Task) Task {
	s := readSpec(t.Job)
	s.began, s.Declared = t.Began, s.Declared.Since(t.Began)
	s.statuses = t.Statuses
	s.restarts = t.Restarts
	return Task{t, s}
}

// With returns a copy of t in which the task message is replaced by `whole`. The job is not parsed
// again, so the two messages may differ only in the job's schema.
func (t Task) With(whole *choirv1.Task) Task {
	spec := *t.Spec
	spec.JobSpec = whole.Job
	return Task{whole, &spec}
}

// maxRoundMs is the maximum duration of a round: one week, in milliseconds.
const maxRoundMs = 7 * 24 * 3600 * 1000

// TimeLeft returns how long the round had left when the task was sent.
func (t Task) TimeLeft() time.Duration {
	return time.Duration(min(t.RemainingMs, maxRoundMs)) * time.Millisecond
}

// Spec is a job's specification, plus everything that can be derived from it without compiling a
// model.
type Spec struct {
	*choirv1.JobSpec
	Declared jobspec.Declared

	// `began` is the number of the last round before the current run. The run's
	// training rounds are counted from there. If `began` is 0, they are counted from the start of
	// the job.
	began     uint64
	privacy   fedavg.Privacy         // the job's full privacy settings
	malformed error                  // error from parsing the job's settings
	statuses  *choirv1.LabelStatuses // nil if unknown
	restarts  uint64                 // see Task.Restarts
	guard     guard
	backend   backend
}

func readSpec(job *choirv1.JobSpec) *Spec {
	s := &Spec{JobSpec: job, Declared: jobspec.Declare(job), guard: plainGuard{},
		backend: builtinBackend{}}
	if s.Declared.Central() {
		s.guard = centralGuard{}
	} else if s.IsPrivate() {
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

// WithoutBacktest returns the job's specification. For a job that runs once, it does not count the
// rounds of an earlier backtest.
func (s *Spec) WithoutBacktest() *choirv1.JobSpec {
	if s.began == 0 || s.EveryMs > 0 {
		return s.JobSpec
	}
	spec := proto.CloneOf(s.JobSpec)
	spec.Rounds -= min(s.began, spec.Rounds)
	return spec
}

// IsPrivate reports whether the job has differential privacy.
func (s *Spec) IsPrivate() bool { return s.Declared.Privacy.Protects() }

// Clip returns the norm to which the job clips updates, or 0 if it does not clip them.
func (s *Spec) Clip() float64 { return s.privacy.Clip }

// Stage returns the progress stage that the node reports to the coordinators while it computes an
// update for this job. The stage shows whether an external trainer is running.
func (s *Spec) Stage() choirv1.Stage { return s.backend.stage() }
