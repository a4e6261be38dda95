package state

import (
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// The leader chooses a plan for each run of a recurring job, such as which rows to train on. Apply
// checks only that the plan is within bounds, so that later versions of choir can choose plans
// differently. A run without a plan (the zero review.Plan) reads all rows and works with nodes of
// every protocol version.

// Runs holds the history of a recurring job's runs that is needed to plan the next ones.
type Runs struct {
	// Trials is the number of trial runs since the last regularly scheduled run.
	Trials int `json:",omitempty"`
	// Due is set during a trial run. It holds the time of the next regularly scheduled run, in Unix
	// milliseconds.
	Due int64 `json:",omitempty"`
	// MayTry is true if the job is idle and the leader may start a trial run immediately.
	MayTry bool `json:",omitempty"`

	review.Memory
}

// Limits on two fields of review.Plan: the improvement that a new model must show (Margin), and the
// length of the plan's explanation (Why).
const (
	maxMargin      = 1000 // in tenths of a standard error
	maxReasonBytes = 512  // in bytes
)

// RunsByPlan reports whether the leader may make a plan (review.Plan) for each of a job's runs. A
// plan selects, for example, the rows to train on. The job must be recurring and have a schema, and
// nodes must evaluate its models.
//
// Private jobs have no plans, because they run on a fixed schedule. Jobs that are evaluated on a
// public validation set have no plans either. A plan may restrict the evaluation to the newest
// rows, and only nodes know which rows are newest.
func (s *State) RunsByPlan(j *Job) bool {
	spec := j.MustSpec()
	return protocol.RunPlans.In(s.Speaks()) && spec.EveryMs > 0 && len(spec.Schema) > 0 &&
		j.Declared().NodesEvaluate
}

// PastOf returns the history from which the leader plans a job's next run. The result's type is
// internal to choir and may change.
func (s *State) PastOf(j *Job) review.Past {
	spec := j.MustSpec()
	served, _ := s.Baseline(spec)
	var schema struct{ SplitBy string }
	_ = json.Unmarshal(spec.Schema, &schema) // a job without a schema has no periods
	return review.Past{Memory: j.Runs.Memory, Plan: j.Plan, Train: served.Train,
		ByPeriod: schema.SplitBy != "",
		Restarts: spec.MinGainPpm > 0 && !s.keepsWeights(j, spec),
		Grows:    !j.Declared().Family.Has(capability.Gradients), KeepsWeights: s.keepsWeights(j, spec)}
}

// StartsOver reports whether a job's next run should train from scratch because nodes serve no
// release and could not evaluate its last model. Without early stopping, that model may be
// overfitted. It returns false if the job's terms or pretrained weights rule out a new start.
func (s *State) StartsOver(j *Job) bool {
	spec := j.MustSpec()
	_, serves := s.Baseline(spec)
	made, ok := s.Made(j)
	return !serves && ok && made.Withheld() != "" && s.RunsByPlan(j) && j.MayRenew() &&
		!s.keepsWeights(j, spec)
}

// checkPlan returns an error if a plan is invalid or not allowed for the job.
func (s *State) checkPlan(j *Job, p review.Plan) (err error) {
	valid := func(w review.Window) bool {
		return w == review.Window{} || w.At > 0 && w.Newest >= 1 && w.Newest <= 1e6
	}
	switch {
	case p == review.Plan{}:
		return nil
	case !s.RunsByPlan(j):
		err = fmt.Errorf("%w: a run plan is not allowed for a job that is private, uses public "+
			"validation rows or has no schema", ErrFormat)
	case !valid(p.Train) || !valid(p.Validation):
		err = fmt.Errorf("%w: the run plan's window of recent rows is invalid; it needs a timestamp "+
			"and a fraction of rows between 1 and 1000000 ppm", ErrFormat)
	case p.Margin < -maxMargin || p.Margin > maxMargin || len(p.Why) > maxReasonBytes:
		err = fmt.Errorf("%w: the plan's margin (%d tenths of a standard error) or reason (%d bytes) "+
			"is too large; the limits are %d and %d",
			ErrFormat, p.Margin, len(p.Why), maxMargin, maxReasonBytes)
	case p.NewWeights && (p.FromScratch || !j.Declared().Differences):
		err = fmt.Errorf("%w: only a masked network starts from new weights without new statistics",
			ErrFormat)
	case p.FromScratch && !j.MayRenew():
		err = fmt.Errorf("%w: the job's terms do not allow collecting new statistics", ErrState)
	default:
		return nil
	}
	return fmt.Errorf("plan a run of job %s: %w", j.Name, err)
}

// numberRun assigns round numbers to a new run. They are higher than any that the job has used. It
// sets spec.Rounds to the number of the run's last training round.
//
// The result is the new value of Job.Began: the number of the run's first training round, minus 1.
// It is 0 if the run has no plan (review.Plan).
func (t *transition) numberRun(j *Job, spec *choirv1.JobSpec, p review.Plan) (began uint64) {
	if p == (review.Plan{}) {
		spec.Rounds = t.lastRound(j, spec) + spec.EveryRounds
		return 0
	}
	if last := j.Current(); last != nil {
		began = last.Number
		if last.Masks != nil && (last.Attempt <= j.Past || last.Masks.Skipped) {
			// The federation was restored from a backup. Rounds that ran after the backup was taken
			// may have been unmasked, but the restored state has no record of them. Skip far ahead,
			// so that their round numbers are not reused.
			began += uint64(j.Past)
		}
	}
	if p.FromScratch || began == 0 {
		began++
	}
	// Consecutive runs must have different job specifications. If spec.Rounds would keep its value,
	// skip one round number so that it changes.
	if began+spec.EveryRounds == spec.Rounds {
		began++
	}
	spec.Rounds = began + spec.EveryRounds
	return began
}

// checkExtended validates a job's specification after rounds were added to it. A recurring job's
// total number of rounds grows without bound. For such a job, the maximum number of rounds
// therefore applies only to the newly added rounds.
func (s *State) checkExtended(j *Job, spec *choirv1.JobSpec, added uint64) error {
	if protocol.EndlessJobs.In(s.Speaks()) && spec.EveryMs > 0 {
		spec = proto.CloneOf(spec)
		spec.Rounds = max(added, 1)
	}
	return checkRunnable(spec, j.Declared(), s.checksSpecContents())
}

// beginRun starts a run under plan p. The job must already have the model and statistics from which
// the run continues.
func (t *transition) beginRun(j *Job, spec *choirv1.JobSpec, p review.Plan, began uint64) {
	r := &j.Runs
	if p.Trial {
		r.Trials++
	} else {
		r.Trials, r.Due = 0, 0
	}
	r.Begin(p)
	if began == 0 && j.Began == 0 {
		return
	}
	j.Plan, j.Began, j.Forgiven = p, began, 0
	// Reset the strategy's state for the new run. Nodes reset their own part of that state when
	// they see the new value of j.Began.
	j.Strategy = Digest{}
	record := &audit.RunPlanned{Job: j.Name, Began: began, FromScratch: p.FromScratch, Trial: p.Trial,
		Train: audit.Window(p.Train), Validation: audit.Window(p.Validation),
		Margin: int64(p.Margin), Why: p.Why}
	if p.FromScratch {
		t.resetModel(j, spec)
		record.Start = j.Model
	}
	t.record(record)
}

// keepsWeights reports whether a job keeps its current weights in a run that would otherwise train
// from scratch. This applies to a network that started from pretrained weights or from an external
// trainer's model. The nodes' rows may not be enough to learn those weights again.
func (s *State) keepsWeights(j *Job, spec *choirv1.JobSpec) bool {
	family := j.Declared().Family
	return family.Has(capability.Gradients) && (s.pretrained(spec) || family.Has(capability.Trainer))
}

// pretrained reports whether a job starts from weights that may have been trained on data other
// than the job's own. It returns false if the starting weights come from an earlier job that
// trained the same model from scratch.
func (s *State) pretrained(spec *choirv1.JobSpec) bool {
	if len(spec.StartModel) == 0 {
		return false
	}
	r, ok := s.Release(spec.Start.GetModel(), spec.Start.GetVersion())
	maker := s.Jobs[r.Job]
	if !ok || r.Model != spec.Model || maker == nil {
		return true
	}
	first := maker.MustSpec()
	return first.Start.GetVersion() >= r.Version || s.pretrained(first)
}

// resetModel discards a job's statistics. It also discards the job's model, unless
// State.keepsWeights returns true for the job.
func (t *transition) resetModel(j *Job, spec *choirv1.JobSpec) {
	var weights Digest
	if t.keepsWeights(j, spec) {
		weights = j.Model
	}
	j.restartFrom(weights)
	j.Statistics, j.From, j.Steps = Digest{}, Digest{}, nil
}

// firstRound returns the number of the current run's first round. This number is tracked only for
// runs with a plan (Job.Plan); for other runs, the result is 0.
func (j *Job) firstRound() uint64 {
	if j.Began == 0 || j.Plan.FromScratch {
		return j.Began
	}
	return j.Began + 1
}

// endRun makes a job idle after its model was evaluated, and records the result for planning later
// runs. `why` is the reason that the model was not released, or nil if it was released.
func (t *transition) endRun(
	j *Job, spec *choirv1.JobSpec, c *choirv1.PublishRelease, why *reasons.Reason,
) {
	t.beginRest(j, spec, c.TimeMs, why)
	if !t.RunsByPlan(j) {
		return
	}
	r := &j.Runs
	served, _ := t.Baseline(spec)
	run := review.Run{Review: j.Review, Released: served.Index == t.index, Ended: c.TimeMs,
		Estimated: j.Declared().Differences}
	if w, ok := t.winner(j, spec, c.Round); ok && j.Review != nil {
		evaluation := j.Closed(spec.Rounds + 1)
		run.Winner = max(slices.Index(evaluation.Reviewed, uint32(w.First)), 0)
		// The losses of a model that the job does not continue say nothing about the job's rows.
		run.Served = evaluation.AgainstServed && !evaluation.HasRival
	}
	r.End(j.Plan, run)
	r.MayTry = r.Trials < audit.MaxTrials && (run.Released || t.whySuperseded(j, spec) == nil)
}
