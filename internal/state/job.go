package state

import (
	"fmt"
	"slices"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/tally"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Values of Job.State. A paused job opens no rounds until it is resumed. An operator can restart a
// stopped, finished or failed job with `choir job continue`.
const (
	JobRunning  = "running"
	JobPaused   = "paused"
	JobStopped  = "stopped"
	JobFinished = "finished"
	JobFailed   = "failed"
)

// These job states are for display only, and are never stored in Job.State. [Job.Shown] returns
// JobQueued before a running job's first round, and JobResting while the job waits for its next
// run.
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
	Statistics Digest // blob of the column statistics over all nodes
	Release    uint64 // version of the job's last release, published or not; 0 if none
	Rounds     []*Round
	// Stopping is true if the job was told to stop during a round. It stops when that round ends.
	Stopping bool `json:",omitempty"`

	// Dropped is the number of old attempts that were removed from Rounds to limit the size of the
	// state.
	Dropped int `json:",omitempty"`

	// Strategy is the blob of the strategy's state after the last closed training round.
	Strategy Digest `json:",omitzero"`
	// Best describes the best model that the training rounds have produced so far. It is zero if
	// the job does not compare its rounds.
	Best Best `json:",omitzero"`
	// Steps holds the spacings of the quantisation grid for the next training round. It is used by
	// the adaptive codec, which adjusts the grid from round to round. It is empty until a round has
	// computed the spacings.
	Steps []int32 `json:",omitempty"`
	// Tiles is the blob of the newest tile plan for Model, or zero. Widens is true if that plan's
	// steps do not suit the next round. Wraps is the number of masked rounds with tiles that have
	// overflowed since the last one that did not.
	Widens bool   `json:",omitempty"`
	Tiles  Digest `json:",omitzero"`
	Wraps  uint32 `json:",omitempty"`
	// Wakes is the time of an idle job's next run, in Unix milliseconds. It is 0 if the job is not
	// idle.
	Wakes int64 `json:",omitempty"`
	// Routine holds the time of day of the job's runs, and how many releases it keeps.
	Routine routine `json:",omitzero"`
	// Served is the blob of the model that nodes currently serve. The run's new model is released
	// only if it is better.
	Served Digest `json:",omitzero"`
	// From is the blob of the model that the current run started from. It is set only if that model
	// was derived from another job's release.
	From Digest `json:",omitzero"`
	// Replaces is the version of the served release if the job does not continue it, for example
	// because their schemas differ. The job's model need not be better, but must pass the release gate.
	Replaces uint64 `json:",omitempty"`
	// Held is the version of the job's last release while the release gate holds it.
	Held uint64 `json:",omitempty"`
	// Early is the number of the last training round if training stopped early, and 0 otherwise.
	Early uint64 `json:",omitempty"`
	// Keep is the number of past training rounds whose models are kept. Jobs created before this
	// setting existed have the value 0, and keep all their models.
	Keep uint32 `json:",omitempty"`
	// Forgiven is the number of attempts at the current round that do not count toward the
	// max_attempts limit. For example, an attempt is exempt if it invited a node whose privacy
	// budget was spent. Attempts are also exempt if they were made before an operator continued the
	// job.
	Forgiven uint32 `json:",omitempty"`

	// Past is the highest attempt number that nodes may have seen before the federation was
	// restored from a backup. New attempts get higher numbers.
	Past uint32 `json:",omitempty"`

	// Terms is the digest of the job terms, the privacy settings that an officer approves.
	Terms Digest `json:",omitzero"`
	// Approved is the name of the officer who approved the job. It is empty if no approval is in
	// force.
	Approved string `json:",omitempty"`
	// Halted describes which officer halted the job and why. It is cleared when an officer approves
	// the job again.
	Halted string `json:",omitempty"`
	// Limits holds the restrictions of the officer's last approval, such as its expiry date.
	Limits audit.Limits `json:",omitzero"`
	// Renews is true if the job terms allow a later run to collect new column statistics.
	Renews bool `json:",omitempty"`

	// Table is a key in the State.Tables map, and identifies the rows that the job reads. It is
	// empty if the job is a query, or if the protocol version is below 5.
	Table string `json:",omitempty"`
	// Copy names the job's table if it is one of TableReports.Copies.
	Copy string `json:",omitempty"`
	// PrivateOnly is true if this private job ignores releases that were trained without
	// differential privacy. The job does not start from such a release. Its model may replace such
	// a release even if the model's metrics are no better. See State.AvoidsPlain.
	PrivateOnly bool `json:",omitempty"`
	// PausedForProtection is true if the job's last pause was automatic. Such a pause happens when
	// the job file is edited to require stronger privacy protection than the running job has.
	PausedForProtection bool `json:",omitempty"`

	// Backtest is a metric on later rows, from the job file or the job's own backtest. It is for
	// information only.
	Backtest baseline.Backtest `json:",omitzero"`
	// AfterBacktest is the number of training rounds that follow the job's own backtest. It is 0 once
	// that has ended, and if the job makes none.
	AfterBacktest uint64 `json:",omitempty"`
	// TableSettings holds encoded tablespec.Settings. It is empty in a job from an older client.
	TableSettings []byte `json:",omitempty"`
	// Keys lists the keys that the job's file set. It is empty if they are unknown.
	Keys []string `json:",omitempty"`

	// Shadow is a rounded copy of Model. Nodes train from this copy, because they can update it by
	// downloading small patches.
	Shadow Shadow `json:",omitzero"`

	// Asked is nonzero only if the job is a query, which computes aggregates instead of training.
	// It is the Raft index at which the query was submitted. A query stores the blob of its result
	// in Statistics.
	Asked uint64 `json:",omitempty"`

	// Fixed lists a masked job's fixed sets. Each set is a sorted list of node names. See
	// [Job.Whole].
	Fixed [][]string `json:",omitempty"`
	// Grouping identifies how the nodes are currently divided into fixed sets. It is 0 before any
	// sets are formed, and 1 for the first sets. After `choir job regroup`, it is the index of that
	// command's audit record.
	Grouping uint64 `json:",omitempty"`
	// Regroups is nonzero if an operator has run `choir job regroup` during the open round. When
	// that round ends, the job's fixed sets are dissolved. Until then, Regroups holds the next
	// value of the Grouping field.
	Regroups uint64 `json:",omitempty"`
	// Former holds the fixed sets that were dissolved by the last `choir job regroup`. When the job
	// forms new sets, it tries to keep the members of each former set together.
	Former [][]string `json:",omitempty"`

	// Subtotal adds up the attempts at a statistics or evaluation round of a masked device job.
	Subtotal subtotal `json:",omitzero"`

	// Voided is the number of the latest round that was void, or was abandoned when its run failed.
	// Such a round must not be attempted again.
	Voided uint64 `json:",omitempty"`
	// Voids counts consecutive void rounds. The run fails when the count reaches max_attempts.
	Voids uint32 `json:",omitempty"`
	// Unevaluated is true if a masked job has a newly trained model that has not been evaluated or
	// released yet.
	Unevaluated bool `json:"Unjudged,omitempty"`
	// Final is set if the job has ended permanently and cannot be continued. It gives the reason
	// and tells the user what to do.
	Final string `json:",omitempty"`
	// Broken holds the sorted names of the nodes that have corrupted a masked sum. The job does not
	// invite these nodes again until an operator runs `choir job continue`.
	Broken []string `json:",omitempty"`

	// Onward is the number of consecutive runs that have each started from the previous run's
	// unreleased model. See State.keepsUnreleasedModel.
	Onward int    `json:",omitempty"`
	Ending Ending `json:",omitzero"`

	// Plan describes how the current or most recent run trains, for example on which rows.
	Plan review.Plan `json:",omitzero"`
	// Review holds the nodes' row-by-row comparison of the models in the last evaluation round. It
	// is nil if that round made no such comparison.
	Review *review.Review `json:",omitempty"`
	Runs   Runs           `json:",omitzero"`
	// Began is the number of the round just before the current run's first training round. If the
	// run collects column statistics, it does so in that round. Began is 0 if the Plan field is not
	// set.
	Began uint64 `json:",omitempty"`

	// Update holds new settings that an operator has submitted and that have not taken effect yet.
	// It is nil if there are none.
	Update *Update `json:",omitempty"`
	// Restarts counts the updates with Update.Restarts that have taken effect.
	Restarts uint64 `json:",omitempty"`
	// TableChanges counts the changes of TableSettings.
	TableChanges uint64 `json:",omitempty"`
	// Updated describes the last change to the job's settings. It is nil until such a change has
	// taken effect.
	Updated *Updated `json:",omitempty"`
	// OldSchemas lists the schemas that the job used before its settings were changed, oldest
	// first.
	OldSchemas []OldSchema `json:",omitempty"`
	// Shareable lists the columns for which the job's terms let nodes propose new values.
	Shareable []string `json:",omitempty"`
	// Extensions counts how often proposed values were added to the job's schema.
	Extensions uint64 `json:",omitempty"`

	// Cause is the machine-readable form of the text in Reason: a code and its arguments. It is nil
	// before protocol version 5. Use [Job.Why] to read it.
	Cause *reasons.Reason `json:",omitempty"`

	Tally tally.Job `json:",omitzero"` // time and traffic totals; empty before protocol version 4

	// History summarises the latest runs, oldest first. It is nil before protocol version 6. Use
	// [State.RunStatuses] to read it.
	History []*runRecord `json:",omitempty"`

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

// storeRounds encodes spec into j.Spec after the caller has changed the number of rounds. It
// modifies j, which must be a copy that editJob returned. The cache in j.parsed stays valid,
// because it does not depend on the number of rounds.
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

// Closed returns the attempt that completed a round, or nil if there is none.
func (j *Job) Closed(number uint64) *Round {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number == number && r.Phase == PhaseClosed && !r.isPartial() {
			return r
		}
	}
	return nil
}

// Ended reports whether the job is stopped, finished or failed. It is also true for a nil Job,
// which represents a deleted job. An operator can continue an ended job unless Job.Final is set.
func (j *Job) Ended() bool {
	return j == nil || j.State == JobStopped || j.State == JobFinished || j.State == JobFailed
}

// Shown returns the job's state as it is displayed to users. A running job is shown as JobQueued
// before its first round, and as JobResting while it waits for its next run. In all other cases,
// the result is j.State.
func (j *Job) Shown() string {
	switch {
	case j.State == JobRunning && j.Wakes > 0:
		return JobResting
	case j.State == JobRunning && len(j.Rounds) == 0:
		return JobQueued
	}
	return j.State
}

// endJob marks a running job as finished or failed. The job must have no open round. The command is
// rejected if it comes from the leader of an earlier Raft term.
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
