package state

import (
	"fmt"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/tally"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Job states. A paused job opens no rounds until it is resumed. A job that has ended may be
// continued.
const (
	JobRunning  = "running"
	JobPaused   = "paused"
	JobStopped  = "stopped"
	JobFinished = "finished"
	JobFailed   = "failed"
)

// Additional states that [Job.Shown] returns for running jobs. A queued job has not opened a round
// yet. A resting job is idle and waits for its next run. Job.State never has these values.
const (
	JobQueued  = "queued"
	JobResting = "resting"
)

// Job is a training job and its progress.
type Job struct {
	Name       string
	Spec       []byte // encoded choirv1.JobSpec
	State      string
	Reason     string
	Trained    uint64 // number of the last closed training round
	Model      Digest // blob of the current global model
	Statistics Digest // blob of the federated statistics
	Release    uint64 // version of the job's last release, published or not; 0 if none
	Rounds     []*Round
	Stopping   bool `json:",omitempty"` // the job stops when its open round ends

	Dropped int `json:",omitempty"` // number of old attempts removed from Rounds

	// Strategy is the blob of the strategy's state after the last closed training round.
	Strategy Digest `json:",omitzero"`
	Best     Best   `json:",omitzero"` // set only if the job tracks its best round
	// Steps holds the adaptive codec's quantisation step sizes for the next training round. It is
	// empty until a round has set them.
	Steps []int32 `json:",omitempty"`
	// Wakes is the time of an idle job's next run, in Unix milliseconds. It is 0 if the job is not
	// idle.
	Wakes  int64  `json:",omitempty"`
	Served Digest `json:",omitzero"` // released model that this run must beat
	// From is the starting model of this run, if that was derived from another job's release.
	From Digest `json:",omitzero"`
	// Replaces is the version of a served release that the job cannot be compared with, for example
	// because it has another schema. The job does not have to beat that release.
	Replaces uint64 `json:",omitempty"`
	// Early is the number of the last training round if training stopped early, and 0 otherwise.
	Early uint64 `json:",omitempty"`
	// Keep is the number of past training rounds whose models are kept. It is 0, meaning all, for
	// jobs that predate this setting.
	Keep uint32 `json:",omitempty"`
	// Forgiven is the number of attempts at the current round that do not count toward
	// max_attempts: attempts made before the job was continued, and attempts that invited a node
	// whose budget was spent.
	Forgiven uint32 `json:",omitempty"`

	// Past is the highest attempt number that nodes may have seen before the federation was
	// restored from a backup. New attempts get higher numbers.
	Past uint32 `json:",omitempty"`

	Terms    Digest       `json:",omitzero"`  // digest of the job's audit.JobTerms
	Approved string       `json:",omitempty"` // officer whose approval is in force
	Halted   string       `json:",omitempty"` // who halted the job and why; cleared by an approval
	Limits   audit.Limits `json:",omitzero"`  // limits of the last approval
	Renews   bool         `json:",omitempty"` // the terms allow collecting statistics again

	// Table identifies the rows that the job reads, as a key of State.Tables. It is empty for
	// queries and before protocol version 5.
	Table string `json:",omitempty"`
	// PrivateOnly is true if the job neither starts from nor is compared with a non-private
	// release. See State.AvoidsPlain.
	PrivateOnly bool `json:",omitempty"`
	// PausedForProtection is true if the job was last paused automatically, because its job file
	// requires stronger privacy protection than the job has.
	PausedForProtection bool `json:",omitempty"`

	Shadow Shadow `json:",omitzero"` // rounded copy of Model that nodes train from

	// Asked is set only for a query, and is the Raft index at which it was submitted. Statistics is
	// then the blob of the query's result.
	Asked uint64 `json:",omitempty"`

	// The following fields apply to masked jobs.
	Fixed [][]string `json:",omitempty"` // the sorted members of each fixed set; see Whole
	// Grouping identifies the current division of the nodes into fixed sets. It is 0 until the job
	// first uses fixed sets, and then 1. Each regrouping sets it to the index of the regrouping's
	// audit record.
	Grouping uint64 `json:",omitempty"`
	// Regroups is the value that Grouping will get when the open round ends. It is 0 if no
	// regrouping is pending.
	Regroups uint64 `json:",omitempty"`
	// Former holds the fixed sets from before the last regrouping. They are formed again where
	// possible.
	Former [][]string `json:",omitempty"`

	Voided uint64 `json:",omitempty"` // last round that was void or abandoned by a failed run
	Voids  uint32 `json:",omitempty"` // consecutive void rounds, limited by max_attempts
	// Unjudged is true if a training round has closed since the last evaluation or release.
	Unjudged bool   `json:",omitempty"`
	Final    string `json:",omitempty"` // why the job cannot be continued, and what to do
	// Broken lists the nodes that have corrupted a masked sum, sorted. They are not invited until
	// the job is continued.
	Broken []string `json:",omitempty"`

	Onward int    `json:",omitempty"` // consecutive runs that started from an unreleased model
	Ending Ending `json:",omitzero"`

	Plan   review.Plan    `json:",omitzero"`  // plan of the current or most recent run
	Review *review.Review `json:",omitempty"` // from the last evaluation round; may be nil
	Runs   Runs           `json:",omitzero"`
	// Began is the number of the round before the first training round of the run that Plan
	// describes. This is the run's statistics round if it has one. Began is 0 if Plan is zero.
	Began uint64 `json:",omitempty"`

	Update  *Update  `json:",omitempty"` // pending job update; nil if there is none
	Updated *Updated `json:",omitempty"` // nil until an update has taken effect
	// OldSchemas lists the schemas that job updates have replaced, oldest first.
	OldSchemas []OldSchema `json:",omitempty"`

	// Cause holds the code and arguments of Reason. It is nil before protocol version 5. Use Why to
	// read it.
	Cause *reasons.Reason `json:",omitempty"`

	Tally tally.Job `json:",omitzero"` // time and traffic totals; empty before protocol version 4

	parsed *parsedSpec // cached result of parsing Spec
}

// JobSpec decodes a job's specification.
func (j *Job) JobSpec() (*choirv1.JobSpec, error) {
	spec := &choirv1.JobSpec{}
	if err := proto.Unmarshal(j.Spec, spec); err != nil {
		return nil, fmt.Errorf("decode specification of job %s: %w", j.Name, err)
	}
	return spec, nil
}

// MustSpec is like JobSpec but panics if the specification cannot be decoded. That cannot happen
// for a job in a State, whose specification was encoded on submission or checked when the snapshot
// was read.
func (j *Job) MustSpec() *choirv1.JobSpec {
	spec, err := j.JobSpec()
	if err != nil {
		panic(err)
	}
	return spec
}

// storeRounds stores the job's specification after its number of rounds has changed. The job must
// be the transition's own copy. j.parsed stays valid, because it does not depend on the rounds.
func (j *Job) storeRounds(spec *choirv1.JobSpec) (err error) {
	if j.Spec, err = (proto.MarshalOptions{Deterministic: true}).Marshal(spec); err != nil {
		return fmt.Errorf("%w: %v", ErrFormat, err)
	}
	return nil
}

// Current returns the job's last round, or nil if it has none. Current, Active and Find may be
// called on a nil Job, which represents a deleted job.
func (j *Job) Current() *Round {
	if j == nil || len(j.Rounds) == 0 {
		return nil
	}
	return j.Rounds[len(j.Rounds)-1]
}

// Active returns the job's open round, or nil if there is none.
func (j *Job) Active() *Round {
	if r := j.Current(); r != nil && !r.Over() {
		return r
	}
	return nil
}

// Find returns the given attempt at a round, or nil if it is not in j.Rounds.
func (j *Job) Find(number uint64, attempt uint32) *Round {
	if j == nil {
		return nil
	}
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number == number && r.Attempt == attempt {
			return r
		}
	}
	return nil
}

// Closed returns the closed attempt at a round, or nil if there is none.
func (j *Job) Closed(number uint64) *Round {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number == number && r.Phase == PhaseClosed {
			return r
		}
	}
	return nil
}

// Ended reports whether the job is stopped, finished, failed or nil (deleted). A job that has ended
// can still be continued, unless Final is set.
func (j *Job) Ended() bool {
	return j == nil || j.State == JobStopped || j.State == JobFinished || j.State == JobFailed
}

// Shown returns the job's state for display: JobQueued before the first round, JobResting while the
// job waits for its next run, and State otherwise.
func (j *Job) Shown() string {
	switch {
	case j.State == JobRunning && j.Wakes > 0:
		return JobResting
	case j.State == JobRunning && len(j.Rounds) == 0:
		return JobQueued
	}
	return j.State
}

// endJob ends a running job that has no open round. Only the leader of the current term may do
// this.
func (t *transition) endJob(c *choirv1.EndJob) error {
	j, err := t.editJob(c.Job)
	if err != nil {
		return err
	}
	if j.State != JobRunning || j.Active() != nil || c.Term != t.term {
		return fmt.Errorf("end job %s in term %d: %w", c.Job, c.Term, ErrStale)
	}
	if err := checkReason(c); err != nil {
		return err
	}
	if c.State != JobFinished && c.State != JobFailed {
		return fmt.Errorf("%w: a job cannot be ended with state %q; expected finished or failed",
			ErrFormat, c.State)
	}
	if c.State == JobFailed {
		t.fail(j, j.MustSpec(), c.TimeMs, reasonpb.Of(c))
		return nil
	}
	t.end(j, c.State, reasonpb.Of(c))
	return nil
}

func (t *transition) end(j *Job, state string, reason *reasons.Reason) {
	j.State, j.Stopping = state, false
	t.setReason(j, reason)
	t.record(&audit.JobEnded{Job: j.Name, State: state, Reason: j.Reason})
}
