package state

import (
	"cmp"
	"fmt"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Once a masked round is charged, nodes may have unmasked it. Another attempt with one node fewer
// would give away that node's update, so the round's number is used up, however the round ends.

// Passed returns the number of the last training round that is closed or void.
func (j *Job) Passed() uint64 { return max(j.Trained, j.Voided) }

// checkAbandon refuses flags of an abandonment that the round does not allow.
func (j *Job) checkAbandon(r *Round, c *choirv1.AbandonRound) error {
	switch charged := r.Phase == PhaseCharged; {
	case c.Waits && (charged || c.Skip ||
		len(j.WholeIn(r.Kind, r.Number))+len(jobspec.Encoders(j.MustSpec())) == 0):
		return fmt.Errorf("%w: only a job with fixed groups waits for them, before the charge",
			ErrFormat)
	case c.Skip && (r.Masks == nil || j.Past == 0 || charged):
		return fmt.Errorf("%w: only a masked round is skipped, after a restore and before the charge",
			ErrFormat)
	case c.Wrapped && (r.Masks == nil || !charged):
		return fmt.Errorf("%w: only the sum of a masked round wraps, after the charge", ErrFormat)
	}
	return nil
}

// Outlasts reports whether a job goes on if it abandons a masked round that nodes may have
// unmasked. A sum that would repeat may only be taken over the same fixed sets, in another run.
func (j *Job) Outlasts(r *Round) bool {
	return !r.Masks.Repeats || r.Masks.Whole && j.MustSpec().EveryMs > 0
}

// consumeRound does what follows the abandonment of a round that nodes may have unmasked. The round
// is void. If the next round would repeat the sum, the run fails or the job ends.
func (t *transition) consumeRound(
	j *Job, r *Round, spec *choirv1.JobSpec, c *choirv1.AbandonRound,
) error {
	why := reasonpb.Of(c)
	if !j.Outlasts(r) {
		j.Final = fmt.Sprintf("nodes may have unmasked round %d, and a second sum of the same numbers "+
			"could reveal a node; submit a new job", r.Number)
		if j.Stopping {
			t.end(j, JobStopped, reasons.Plain(j.Final))
		} else {
			t.end(j, JobFailed, reasons.Join(why, reasons.Plain(j.Final)))
		}
		return nil
	}
	r.Masks.Void, r.Masks.Skipped, r.Masks.Wrapped = true, c.Skip, c.Wrapped
	// A restore forgives. A round with steps may have wrapped, which the next, exact one cannot.
	if !c.Skip && r.Attempt > j.Forgiven && len(r.Steps) == 0 {
		j.Voids++
	}
	j.Voided, j.Forgiven, j.Steps = r.Number, 0, nil
	t.record(&audit.RoundVoid{Job: j.Name, Round: r.Number, Attempt: r.Attempt, Skipped: c.Skip})
	onlyVoid := reasons.New(reasons.NoRoundClosed, r.Number, why)
	switch {
	case r.Masks.Repeats: // a restore has no clock
		t.fail(j, spec, cmp.Or(c.TimeMs, r.Masks.Time),
			reasons.New(reasons.RoundVoid, r.Number, why))
	case j.Voids >= spec.MaxAttempts:
		t.fail(j, spec, c.TimeMs, reasons.New(reasons.RoundsVoid, j.Voids, r.Number, why))
	case j.Unjudged:
		return t.stopEarly(j, spec, r)
	case r.Number < spec.Rounds:
	case spec.EveryMs > 0 && c.TimeMs > 0:
		t.fail(j, spec, c.TimeMs, onlyVoid)
	case spec.EveryMs > 0:
		t.beginRest(j, spec, r.Masks.Time, onlyVoid)
	default:
		t.end(j, JobFailed, reasons.Join(onlyVoid, reasons.Plain(j.moreRoundsHint())))
	}
	return nil
}

func (j *Job) moreRoundsHint() string {
	return fmt.Sprintf("add rounds with choir job continue %s --rounds N", j.Name)
}

// voidNotes says how many rounds a finished job lost.
func (j *Job) voidNotes() []string {
	void := 0
	for _, r := range j.Rounds {
		if r.isVoid() {
			void++
		}
	}
	if void == 0 || j.State != JobFinished || j.Early > 0 {
		return nil
	}
	return []string{fmt.Sprintf("void rounds, which trained nothing: %d; %s", void,
		j.moreRoundsHint())}
}

// hasOnlyVoidRounds reports whether the job's training rounds are used up, and void ones left it no
// new model.
func (j *Job) hasOnlyVoidRounds(spec *choirv1.JobSpec) bool {
	last := j.Current()
	return last != nil && last.isVoid() && last.Number >= spec.Rounds && !j.Unjudged
}

func (r *Round) isVoid() bool { return r.Masks != nil && r.Masks.Void }

// requiredVoidRound returns the job's last round if that is void and its run cannot do without it.
func (j *Job) requiredVoidRound() *Round {
	if r := j.Current(); r != nil && r.isVoid() && r.Masks.Repeats {
		return r
	}
	return nil
}

// planAfterVoidRound gives a run a plan if it needs one for its numbers: to gather statistics in a
// round other than 0, or to pass all rounds that a restore has lost.
func (j *Job) planAfterVoidRound(p *review.Plan) {
	r := j.requiredVoidRound()
	if r != nil && (r.Number == 0 || r.Masks.Skipped) && *p == (review.Plan{}) {
		p.Why = fmt.Sprintf("round %d is void", r.Number)
	}
}

// checkContinue refuses to continue a job that would repeat a masked sum.
func (j *Job) checkContinue(spec *choirv1.JobSpec, rounds uint64) error {
	switch {
	case j.Final != "":
		return fmt.Errorf("continue job %s: %w: %s", j.Name, ErrState, j.Final)
	case rounds > 0 && j.requiredVoidRound() != nil:
		return fmt.Errorf("continue job %s: %w: its run cannot do without round %d, which is void; "+
			"continue it without --rounds", j.Name, ErrState, j.Current().Number)
	case rounds == 0 && j.Wakes == 0 && j.hasOnlyVoidRounds(spec):
		return fmt.Errorf("continue job %s: %w: its last rounds are void, and it has no new model; %s",
			j.Name, ErrState, j.moreRoundsHint())
	}
	return nil
}
