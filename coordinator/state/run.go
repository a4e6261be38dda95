package state

import (
	"fmt"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Each run of a recurring job has a plan, which the leader chooses. Apply only keeps it within
// bounds, so that later programs may choose otherwise. A run with the zero plan reads all rows,
// and is one that nodes of every protocol can do.

// Runs is what a recurring job remembers of its runs, for the plans of the next.
type Runs struct {
	Trials int   `json:",omitempty"` // since the last ordinary run
	Due    int64 `json:",omitempty"` // in a trial: when the next ordinary run is due
	MayTry bool  `json:",omitempty"` // it rests, and a trial may cut that short

	review.Memory
}

// Bounds on plans.
const (
	maxMargin      = 1000 // in tenths of a standard error
	maxReasonBytes = 512  // in bytes
)

// RunsByPlan reports whether a job's runs may have plans. A private job's follow the calendar, and
// only nodes can tell which of their rows are the newest.
func (s *State) RunsByPlan(j *Job) bool {
	spec := j.MustSpec()
	return protocol.RunPlans.In(s.Speaks()) && spec.EveryMs > 0 && len(spec.Schema) > 0 &&
		j.Declared().NodesEvaluate
}

// PastOf returns what the plan of a job's next run follows from. Its type is internal to choir, and
// may change.
func (s *State) PastOf(j *Job) review.Past {
	spec := j.MustSpec()
	served, _ := s.Baseline(spec)
	return review.Past{Memory: j.Runs.Memory, Plan: j.Plan, Train: served.Train,
		Restarts: spec.MinGainPpm > 0 && !s.keepsWeights(j, spec),
		Grows:    !j.Declared().Family.Has(capability.Gradients)}
}

// checkPlan refuses a plan that a job may not have.
func (s *State) checkPlan(j *Job, p review.Plan) (err error) {
	valid := func(w review.Window) bool {
		return w == review.Window{} || w.At > 0 && w.Newest >= 1 && w.Newest <= 1e6
	}
	switch {
	case p == review.Plan{}:
		return nil
	case !s.RunsByPlan(j):
		err = fmt.Errorf("%w: it is private, has public validation rows or has no schema", ErrFormat)
	case !valid(p.Train) || !valid(p.Judge):
		err = fmt.Errorf("%w: a window wants a time, and 1 to 1000000 millionths of the rows", ErrFormat)
	case p.Margin < -maxMargin || p.Margin > maxMargin || len(p.Why) > maxReasonBytes:
		err = fmt.Errorf("%w: a margin of %d tenths and a reason of %d bytes, want at most %d and %d",
			ErrFormat, p.Margin, len(p.Why), maxMargin, maxReasonBytes)
	case p.Anew && !j.MayRenew():
		err = fmt.Errorf("%w: its terms allow no new statistics", ErrState)
	default:
		return nil
	}
	return fmt.Errorf("plan a run of job %s: %w", j.Name, err)
}

// numberRun gives a run its rounds. They follow all that the job has opened.
func (t *transition) numberRun(j *Job, spec *choirv1.JobSpec, p review.Plan) (began uint64) {
	if p == (review.Plan{}) {
		spec.Rounds = t.lastRound(j, spec) + spec.EveryRounds
		return 0
	}
	if last := j.Current(); last != nil {
		began = last.Number
		if last.Masks != nil && (last.Attempt <= j.Past || last.Masks.Skipped) {
			began += uint64(j.Past) // nodes may have unmasked rounds that a restore has lost
		}
	}
	if p.Anew || began == 0 {
		began++
	}
	if began+spec.EveryRounds == spec.Rounds { // nodes and the log know a run by its specification
		began++
	}
	spec.Rounds = began + spec.EveryRounds
	return began
}

// checkExtended checks a job that has got more rounds. A recurring job never ends, so the bound on
// rounds holds for those that it gets at once.
func (s *State) checkExtended(j *Job, spec *choirv1.JobSpec, added uint64) error {
	if protocol.EndlessJobs.In(s.Speaks()) && spec.EveryMs > 0 {
		spec = proto.CloneOf(spec)
		spec.Rounds = max(added, 1)
	}
	return checkRunnable(spec, j.Declared(), s.checksSpecContents())
}

// beginRun makes a job follow a plan. The job has the model and statistics to train on from.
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
	j.Strategy = Digest{} // nodes drop their part of it when Began changes
	record := &audit.RunPlanned{Job: j.Name, Began: began, Anew: p.Anew, Trial: p.Trial,
		Train: audit.Window(p.Train), Judge: audit.Window(p.Judge), Margin: int64(p.Margin), Why: p.Why}
	if p.Anew {
		t.resetModel(j, spec)
		record.Start = j.Model
	}
	t.record(record)
}

// keepsWeights reports whether a job's network was given its first weights. It keeps its present
// ones in a run anew, because the nodes' rows may never teach it as much.
func (s *State) keepsWeights(j *Job, spec *choirv1.JobSpec) bool {
	family := j.Declared().Family
	return family.Has(capability.Gradients) && (s.pretrained(spec) || family.Has(capability.Trainer))
}

// pretrained reports whether a job starts from weights that may have learnt from other rows than
// its own. That is not so if an earlier job of its model has trained them from nothing.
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

// resetModel drops a job's statistics and its model.
func (t *transition) resetModel(j *Job, spec *choirv1.JobSpec) {
	var weights Digest
	if t.keepsWeights(j, spec) {
		weights = j.Model
	}
	j.restartFrom(weights)
	j.Statistics, j.From, j.Steps = Digest{}, Digest{}, nil
}

// firstRound returns the number of the present run's first round, 0 if it has the zero plan.
func (j *Job) firstRound() uint64 {
	if j.Began == 0 || j.Plan.Anew {
		return j.Began
	}
	return j.Began + 1
}

// endRun makes a job rest whose model was judged. why is empty if the model was released.
func (t *transition) endRun(j *Job, spec *choirv1.JobSpec, now int64, why *reasons.Reason) {
	t.beginRest(j, spec, now, why)
	if !t.RunsByPlan(j) {
		return
	}
	r := &j.Runs
	served, _ := t.Baseline(spec)
	run := review.Run{Review: j.Review, Released: served.Index == t.index, Ended: now}
	run.Winner, run.Served, _ = j.WinnerPlace(spec)
	r.End(j.Plan, run)
	r.MayTry = r.Trials < audit.MostTrials && (run.Released || t.whySuperseded(j, spec) == nil)
}
