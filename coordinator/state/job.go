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

// Job states. A paused job opens no round until it is resumed. A job that has ended may be
// continued.
const (
	JobRunning  = "running"
	JobPaused   = "paused"
	JobStopped  = "stopped"
	JobFinished = "finished"
	JobFailed   = "failed"
)

// States that Job.Shown returns for running jobs. A queued job has not opened a round yet. A
// resting job waits until it trains again. No job is stored with one of them.
const (
	JobQueued  = "queued"
	JobResting = "resting"
)

// Job is a training job and its progress.
type Job struct {
	Name       string
	Spec       []byte // choirv1.JobSpec
	State      string
	Reason     string
	Trained    uint64 // number of the last closed training round
	Model      Digest // blob of the current global model
	Statistics Digest // blob of the federated statistics
	Release    uint64 // version of its last release, published or not; 0 if none
	Rounds     []*Round
	Stopping   bool `json:",omitempty"` // the job stops when its open round ends

	Dropped int `json:",omitempty"` // attempts before Rounds; see dropOldRounds

	// blob of the strategy's state after the last closed training round
	Strategy Digest `json:",omitzero"`
	Best     Best   `json:",omitzero"` // only in jobs that compare their rounds
	// of the adaptive codec, for the next training round; empty until a round has set them
	Steps []int32 `json:",omitempty"`
	// when a resting job trains again, in Unix milliseconds; 0: it does not rest
	Wakes  int64  `json:",omitempty"`
	Served Digest `json:",omitzero"` // released model that this run must beat
	// first model of this run, if it was made from another job's release
	From Digest `json:",omitzero"`
	// release of another schema that was served at submission. The job need not beat it.
	Replaces uint64 `json:",omitempty"`
	// number of the last training round, if training ended early because models got no better
	Early uint64 `json:",omitempty"`
	// number of past training rounds whose models are kept. 0: all, in jobs that are older than
	// this setting.
	Keep uint32 `json:",omitempty"`
	// attempts at the present round that max_attempts does not count: those before the job was
	// continued, and those that invited a node whose budget was spent
	Forgiven uint32 `json:",omitempty"`

	// new attempts have numbers above this one. Nodes may have seen lower numbers before a restore.
	Past uint32 `json:",omitempty"`

	Terms    Digest       `json:",omitzero"`  // of its audit.JobTerms
	Approved string       `json:",omitempty"` // officer whose approval holds
	Halted   string       `json:",omitempty"` // who halted it and why, until an officer approves it
	Limits   audit.Limits `json:",omitzero"`  // of the last approval
	Renews   bool         `json:",omitempty"` // as in the scope of its terms

	// the rows that it reads, as a key of State.Tables; empty before protocol V5, and for queries
	Table string `json:",omitempty"`
	// it neither starts from nor competes with a release that is not private; see AvoidsPlain
	PrivateOnly bool `json:",omitempty"`
	// its last pause was a program's, because its file asks for more protection than it has
	PausedForProtection bool `json:",omitempty"`

	Shadow Shadow `json:",omitzero"` // of Model

	// of a query: the raft index of its submission. Statistics is then the blob of its answer.
	Asked uint64 `json:",omitempty"`

	// The following fields are for jobs with masks.
	Fixed [][]string `json:",omitempty"` // sorted members of its fixed sets; see Whole
	// names the present sets: 0 before the job's first round in sets, then 1, and after a regrouping
	// the index of its audit record
	Grouping uint64 `json:",omitempty"`
	// the Grouping that holds once the open round ends; 0 if it stays
	Regroups uint64 `json:",omitempty"`
	// its sets before the last regrouping, which form again if they can
	Former [][]string `json:",omitempty"`

	Voided uint64 `json:",omitempty"` // last round that is void, or that a failed run gave up
	Voids  uint32 `json:",omitempty"` // void rounds in a row that count toward max_attempts
	// a training round has closed since the last evaluation or release
	Unjudged bool   `json:",omitempty"`
	Final    string `json:",omitempty"` // why it cannot be continued, and the cure
	// sorted nodes that spoilt a sum; they are not invited until the job is continued
	Broken []string `json:",omitempty"`

	Onward int    `json:",omitempty"` // runs in a row that started from a model that was not released
	Ending Ending `json:",omitzero"`

	Plan   review.Plan    `json:",omitzero"`  // of the present run, or of the last while it rests
	Review *review.Review `json:",omitempty"` // of the last evaluation round; may be nil
	Runs   Runs           `json:",omitzero"`
	// the number from which the training rounds of that run count: of its statistics round, or of
	// the round before it. It is 0 under the zero plan.
	Began uint64 `json:",omitempty"`

	Update  *Update  `json:",omitempty"` // the pending one
	Updated *Updated `json:",omitempty"` // nil until one has taken effect
	// the schemas that updates have replaced, oldest first
	OldSchemas []OldSchema `json:",omitempty"`

	// the code and arguments of Reason; nil before protocol V5. Use Why to read it.
	Cause *reasons.Reason `json:",omitempty"`

	Tally tally.Job `json:",omitzero"` // its times and bytes; empty before protocol V4

	parsed *parsedSpec // of Spec; see parsedSpec
}

// JobSpec decodes a job's specification.
func (j *Job) JobSpec() (*choirv1.JobSpec, error) {
	spec := &choirv1.JobSpec{}
	if err := proto.Unmarshal(j.Spec, spec); err != nil {
		return nil, fmt.Errorf("decode specification of job %s: %w", j.Name, err)
	}
	return spec, nil
}

// MustSpec is JobSpec for jobs in a state. Their specifications were encoded when they were
// submitted, or checked when a snapshot was read, so it panics if one cannot be decoded.
func (j *Job) MustSpec() *choirv1.JobSpec {
	spec, err := j.JobSpec()
	if err != nil {
		panic(err)
	}
	return spec
}

// storeRounds stores the job's specification after its rounds have changed. The job must be the
// transition's own copy. Nothing that was parsed depends on the rounds, so that stays.
func (j *Job) storeRounds(spec *choirv1.JobSpec) (err error) {
	if j.Spec, err = (proto.MarshalOptions{Deterministic: true}).Marshal(spec); err != nil {
		return fmt.Errorf("%w: %v", ErrFormat, err)
	}
	return nil
}

// Current returns the job's last round, or nil if it has none. Current, Active and Find accept a
// nil Job, which stands for a deleted one.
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

// Find returns one attempt at a round, or nil if the job does not have it.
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

// Ended reports whether the job has ended. It can still be continued, unless it is Final.
func (j *Job) Ended() bool {
	return j == nil || j.State == JobStopped || j.State == JobFinished || j.State == JobFailed
}

// Shown returns the job's state for people: JobQueued before the first round, JobResting while the
// job waits to train again, and State otherwise.
func (j *Job) Shown() string {
	switch {
	case j.State == JobRunning && j.Wakes > 0:
		return JobResting
	case j.State == JobRunning && len(j.Rounds) == 0:
		return JobQueued
	}
	return j.State
}

// endJob ends a running job without an open round. Only the leader of the current term may do this.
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
		return fmt.Errorf("%w: job state %q", ErrFormat, c.State)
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
