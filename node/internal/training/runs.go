package training

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/internal/alerts"
	outside "choir.example/internal/job/trainer"
	"choir.example/internal/present/overview"
	"choir.example/internal/reasons"
	"choir.example/node/internal/refusal"
	choirv1 "choir.example/proto/choir/v1"
)

// recheckCode is how long a node with other code reports a job as unsuitable, unless it sees that a
// file was replaced. It cannot see the files of a trainer on a socket.
const recheckCode = 5 * time.Minute

// TrainerRuns tracks the runs of jobs in which the node's trainer takes part. The zero value is
// ready to use, and it is safe for concurrent use.
type TrainerRuns struct {
	mu    sync.Mutex
	byJob map[string]trainerRun
}

type trainerRun struct {
	program *outside.Program
	model   string
	id      string // changes with each run of the job

	// The remaining fields are set if the trainer has other code than the job.
	otherCode *outside.OtherCodeError
	installed map[string]string // see outside.Program.Installed
	checked   time.Time
}

// hasOtherCode reports whether the trainer lacked the job's code, and no file has changed since.
func (r trainerRun) hasOtherCode() bool {
	return r.otherCode != nil && maps.Equal(r.installed, r.program.Installed())
}

func (r trainerRun) describe(job string) string {
	return fmt.Sprintf("job %s needs the trainer code %.12s, but %v", job,
		r.otherCode.Want.Digest(), r.otherCode)
}

// refusal names the files only to the node's owner.
func (r trainerRun) refusal(job string) error {
	return refusal.New(r.describe(job), reasons.OtherCode)
}

func (rs *TrainerRuns) all() map[string]trainerRun {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return maps.Clone(rs.byJob)
}

func (rs *TrainerRuns) set(job string, r trainerRun) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.byJob == nil {
		rs.byJob = map[string]trainerRun{}
	}
	rs.byJob[job] = r
}

// Jobs returns the jobs for which the node needs to know when their runs end.
func (rs *TrainerRuns) Jobs() []string { return slices.Collect(maps.Keys(rs.all())) }

// End stops the training processes that only the jobs in `idle` have used. It keeps their alerts,
// except for the jobs in `ended`. It must not be called during a task.
func (rs *TrainerRuns) End(idle, ended []string) {
	needed := map[*outside.Program]bool{}
	for job, r := range rs.all() {
		needed[r.program] = needed[r.program] || r.otherCode == nil && !slices.Contains(idle, job)
	}
	for p, busy := range needed {
		if !busy {
			p.Stop()
		}
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	maps.DeleteFunc(rs.byJob, func(job string, r trainerRun) bool {
		return slices.Contains(ended, job) || r.otherCode == nil && slices.Contains(idle, job)
	})
}

// Alerts returns an alert for each job that needs other code than the trainer has.
func (rs *TrainerRuns) Alerts() (all []alerts.Alert) {
	for job, r := range rs.all() {
		if r.hasOtherCode() {
			a := alerts.Alert{Code: overview.Excluded, Model: r.model, Text: r.describe(job)}
			all = append(all, a.WithFix("install the job's code on this machine; or have an "+
				"operator save the initial model with this code, and update or replace the job"))
		}
	}
	return all
}

// knownOtherCode returns a refusal if the trainer has recently lacked a job's code.
func (rs *TrainerRuns) knownOtherCode(job *Spec, now time.Time) error {
	rs.mu.Lock()
	r := rs.byJob[job.Name]
	if r.otherCode != nil && r.otherCode.Want.Digest() != job.Declared.Code { // after a job update
		r.otherCode = nil
		rs.byJob[job.Name] = r
	}
	rs.mu.Unlock()
	if r.hasOtherCode() && now.Sub(r.checked) < recheckCode {
		return r.refusal(job.Name)
	}
	return nil
}

// RecheckCode asks trainers whose files the node cannot see whether they still lack a job's code.
// If one does not answer, the job's next task finds out. It must not be called during a task.
func (w *Trainer) RecheckCode(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, savedProbeTimeout)
	defer cancel()
	for job, r := range w.Runs.all() {
		if r.otherCode == nil || len(r.installed) > 0 || w.now().Sub(r.checked) < recheckCode {
			continue
		}
		err := r.program.CheckCode(ctx, outside.Caller{Node: w.Name, Job: job}, r.otherCode.Want)
		r.otherCode, _ = errors.AsType[*outside.OtherCodeError](err)
		r.checked = w.now()
		w.Runs.set(job, r)
	}
}

// prepare returns a refusal if the trainer has other code than the job. It runs before any row is
// read, so the refusal reveals nothing about rows, and costs no privacy budget.
func (externalBackend) prepare(
	ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob,
) error {
	if w.slot.Trainer != nil || t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
		return nil
	}
	job := t.Job.Name
	r := trainerRun{program: w.Programs.of(t.Job.Model).rounds, model: t.Job.Model,
		id: fmt.Sprint(t.Job.Rounds, t.Terms)}
	if w.Runs.all()[job].id != r.id { // one run may follow another before the process has ended
		r.program.Refresh()
	}
	w.Runs.set(job, r)
	if len(s.Code.Files) == 0 {
		return nil
	}
	err := r.program.CheckCode(ctx, outside.Caller{Node: w.Name, Job: job}, s.Code.Files)
	if !errors.As(err, &r.otherCode) {
		return nil // any other failure recurs in the task, whose guard decides what it may reveal
	}
	r.installed = r.program.Installed()
	r.checked = w.now()
	w.Runs.set(job, r)
	return r.refusal(job)
}
