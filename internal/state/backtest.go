package state

import (
	"crypto/sha256"
	"fmt"

	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// A job's first run may start with a backtest. Its rounds are ordinary, except that each node holds
// out its newest rows until the evaluation round. The job then discards the model and the
// statistics, and trains from scratch on all rows. No release can be made in between.

// whyAfterBacktest is the Plan.Why of the rounds that follow a backtest. It is stored, so it must not
// be reworded.
const whyAfterBacktest = "it followed the job's backtest"

// IsBacktesting reports whether the job's own backtest has yet to end.
func (j *Job) IsBacktesting() bool { return j.AfterBacktest > 0 }

// MayBacktest reports whether a job's settings allow it to make its own backtest. Apply depends on
// it, so a change needs a protocol feature.
func (s *State) MayBacktest(spec *choirv1.JobSpec) bool {
	d := jobspec.Declare(spec)
	// A starting model may know the held-out rows, and a trainer keeps state of its own.
	fromScratch := len(spec.StartModel) == 0 && !d.Family.Has(capability.Trainer)
	// Scorecards rule out devices, public validation rows, and basket recommenders, which already
	// validate on their newest baskets.
	return protocol.OwnBacktests.In(s.Speaks()) && d.AllowsScorecards() && fromScratch &&
		len(spec.Schema) > 0 && jobspec.Publishes(spec) && spec.Rounds > 0 && spec.BudgetRounds == 0
}

// backtestRounds returns the value of Job.AfterBacktest for a submitted job or job update.
func (s *State) backtestRounds(c *choirv1.SubmitJob) (uint64, error) {
	if !c.Backtests {
		return 0, nil
	}
	// Without Reads and Prices, the terms would not mention the backtest.
	if !s.MayBacktest(c.Spec) || c.Backtest != nil || c.Reads == nil || c.Prices == nil {
		return 0, fmt.Errorf("%w: job %s cannot make a backtest", ErrFormat, c.Spec.Name)
	}
	return c.Spec.Rounds, nil
}

// BacktestResult returns the result of a job's backtest. It is nil if the evaluation round has not
// closed, or had too few rows. Apply never calls it, so its rules may change.
func (j *Job) BacktestResult() *choirv1.Backtest {
	spec := j.MustSpec()
	r := j.Closed(spec.Rounds + 1)
	// After a job update, the model may come from a release that trained on the held-out rows.
	if r == nil || !j.From.IsZero() {
		return nil
	}
	// The earlier validation rows choose between the last and the best round. A choice on the
	// held-out rows would flatter the result.
	e := r.Evaluation[0]
	for i, id := range r.Candidates {
		if id == j.Best.Model && j.Best.Worse > 0 && jobspec.ReleasesBest(spec) {
			e = r.Evaluation[i]
		}
	}
	model := Release{Label: releaseLabel(spec), Variants: []Variant{{Evaluation: e}}}
	standing := model.validationStanding(true)
	c := standing.Scorecard
	if c == nil || reasonpb.Of(standing).Is(reasons.TooFewEvaluated) {
		return nil
	}
	return &choirv1.Backtest{Metric: c.Metric, Value: c.Model, Baseline: c.Baseline, Rows: e.Examples,
		Verdict: c.Verdict, AveragePrecision: c.AveragePrecision, BaselinePrecision: c.BaselinePrecision,
		OffsetRemoved: c.OffsetRemoved, OnNodes: true,
		Worse: reasonpb.Of(standing).Is(reasons.BelowBaseline)}
}

// EndBacktest returns the command with which the leader ends a job's backtest between two rounds.
// result may be nil.
func EndBacktest(job string, result *choirv1.Backtest, term uint64) *choirv1.Command {
	return &choirv1.Command{Body: &choirv1.Command_ControlJob{ControlJob: &choirv1.ControlJob{
		Job: job, Action: audit.ActionBacktested, Backtest: result, Term: term,
	}}}
}

func (t *transition) endBacktest(j *Job, c *choirv1.ControlJob) error {
	if !j.IsBacktesting() || j.State != JobRunning || j.Wakes > 0 || j.Active() != nil || c.Term != t.term {
		return fmt.Errorf("end the backtest of job %s: %w", j.Name, ErrStale)
	}
	j.Backtest = baseline.BacktestOf(c.Backtest)
	if j.LastClosed() == nil {
		t.dropBacktest(j)
		return nil
	}
	return t.trainOnAllRows(j)
}

// skipsFailedBacktest lets a job train on all rows if its backtest fails, and reports whether it did.
// A job that has closed no round has a problem that the backtest did not cause.
func (t *transition) skipsFailedBacktest(j *Job) bool {
	return j.IsBacktesting() && j.Wakes == 0 && j.LastClosed() != nil && t.trainOnAllRows(j) == nil
}

// trainOnAllRows ends a backtest, and plans the rounds that follow it.
func (t *transition) trainOnAllRows(j *Job) error {
	spec := j.MustSpec()
	rounds := j.AfterBacktest
	began := j.Current().Number + 1
	if began+rounds == spec.Rounds { // see numberRun
		began++
	}
	spec.Rounds = began + rounds
	if err := j.storeRounds(spec); err != nil {
		return err
	}
	j.forgetBacktest(spec)
	t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionBacktested, Rounds: rounds,
		Spec: sha256.Sum256(j.Spec)})
	t.beginRun(j, spec, review.Plan{FromScratch: true, Why: whyAfterBacktest}, began)
	return nil
}

// dropBacktest ends a backtest without planning more rounds.
func (t *transition) dropBacktest(j *Job) {
	j.AfterBacktest = 0
	if j.LastClosed() != nil {
		j.forgetBacktest(j.MustSpec())
	}
	t.record(&audit.JobControlled{Job: j.Name, Action: audit.ActionBacktested, Spec: sha256.Sum256(j.Spec)})
}

// forgetBacktest discards everything that a backtest has learnt.
func (j *Job) forgetBacktest(spec *choirv1.JobSpec) {
	j.dropModel(spec)
	j.Best.Since = j.Trained
	j.AfterBacktest = 0
	j.Early = 0
	j.Review = nil
}

// updateBacktest is called just before a job update takes effect. An unfinished backtest goes on only
// if the new terms have one. A finished one describes the job until its model changes shape.
func (t *transition) updateBacktest(j *Job, u *Update) {
	if !j.Backtest.OnNodes || u.Reshapes || u.Backtest != (baseline.Backtest{}) {
		j.Backtest = u.Backtest
	}
	if j.IsBacktesting() && u.AfterBacktest == 0 {
		t.dropBacktest(j)
	} else if j.IsBacktesting() {
		j.AfterBacktest = u.AfterBacktest
	}
}

// ReplacesBacktest reports whether a job update repeats the settings of the job or of its pending
// update, but with another backtest. The backtest is no part of the terms, so it changes at once.
func (s *State) ReplacesBacktest(j *Job, c *choirv1.SubmitJob) bool {
	b := baseline.BacktestOf(c.Backtest)
	switch {
	case !protocol.BacktestUpdates.In(s.Speaks()):
		return false
	case c.Backtest == nil && len(c.Keys) == 0: // only a job file can remove a backtest
		return false
	case j.HasUpdate(c):
		return b != j.Update.Backtest
	case c.Backtest == nil && j.Backtest.OnNodes:
		return false
	}
	return j.HasSettings(c) && b != j.Backtest
}
