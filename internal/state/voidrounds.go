package state

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/present/advice"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/tiles"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Once the Charge command of a masked round is applied, nodes may unmask the round's sum. If the
// round were then attempted again with one node fewer, the difference between the two sums would
// reveal that node's update. The round's number is therefore never used again, however the round
// ends. Such a round is called void if it produces no model.

// Passed returns the number of the last training round that produced a model or became void.
func (j *Job) Passed() uint64 { return max(j.Trained, j.Voided) }

// checkAbandon rejects an AbandonRound command whose flags are not allowed for the round.
func (j *Job) checkAbandon(r *Round, c *choirv1.AbandonRound) error {
	awaitsParties := j.MustSpec().Parties > 0 && j.LastClosed() == nil
	switch charged := r.Phase == PhaseCharged; {
	case c.Skip && j.Declared().MayUnmaskAgain(r.Kind):
		return fmt.Errorf("%w: a round that may be unmasked again is never void", ErrFormat)
	case c.Waits && !c.Skip && !c.Wrapped && j.Declared().MasksDevices(): // they may leave at any step
	case c.Waits && (charged || c.Skip || !awaitsParties && !j.Declared().Devices &&
		len(j.WholeIn(r.Kind, r.Number))+len(jobspec.Encoders(j.MustSpec())) == 0):
		return fmt.Errorf("%w: the waits flag is allowed only for a job with fixed sets or encoders, "+
			"or one that waits for its parties, and only before the round is charged",
			ErrFormat)
	case c.Skip && (!j.MaySkip(r) || charged):
		return fmt.Errorf("%w: the skip flag is allowed only for a masked round after a restore or "+
			"early unmask replies, and only before the round is charged",
			ErrFormat)
	case c.Wrapped && (r.Masks == nil || !charged):
		return fmt.Errorf("%w: the wrapped flag (the sum overflowed) is allowed only for a masked "+
			"round that has been charged",
			ErrFormat)
	}
	return nil
}

// MaySkip reports whether nodes may have helped to unmask the round of attempt r, although the
// state shows no charge for it. A restore may have lost the charge. Or a distant node may have sent
// its unmask reply along with its update, in an earlier attempt that then failed.
func (j *Job) MaySkip(r *Round) bool {
	if r.Masks == nil {
		return false
	}
	if j.Past > 0 {
		return true
	}
	if r.Masks.Repeats || j.Declared().Privacy.Protects() {
		return false
	}
	needsAll := func(g Group) bool { return g.Sharers != 0 && g.Threshold == g.Size }
	for _, earlier := range slices.Backward(j.Rounds) {
		if earlier.Number != r.Number {
			break
		}
		if earlier.Attempt < r.Attempt && protocol.DistantNodes.In(earlier.NodeProtocol) &&
			earlier.Masks != nil && slices.ContainsFunc(earlier.Masks.Groups, needsAll) {
			return true
		}
	}
	return false
}

// Outlasts reports whether a job can safely continue after abandoning a masked round whose sum may
// have been revealed. Continuing is always safe if the nodes will send different values in the next
// round.
//
// Otherwise, a second sum of the same values over different nodes could expose one node's values.
// In that case the job must be recurring, and each group must be a fixed set. A later run then sums
// over exactly the nodes of the abandoned round.
func (j *Job) Outlasts(r *Round) bool {
	return !r.Masks.Repeats || r.Masks.Whole && j.MustSpec().EveryMs > 0
}

// consumeRound handles an abandoned masked round whose sum may have been revealed. It marks the
// round as void, so that it is not attempted again. If nodes would send the same values in another
// round, the run fails or the job ends permanently. The text in Job.Final is stored in the state
// and the audit log, so it must not be reworded.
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
	// Void rounds count toward max_attempts, with these exceptions:
	//
	//   - The round is skipped (see MaySkip).
	//   - Devices went offline (c.Waits).
	//   - The attempt was already exempt (see Job.Forgiven).
	//   - The round used an adaptive quantisation grid (r.Steps), so its sum may have overflowed.
	//     The next round runs without that grid and cannot overflow.
	//   - The round's tiles overflowed, and the next round can have a wider range.
	widens := c.Wrapped && !r.Tiles.IsZero() && j.Wraps < tiles.MaxWraps
	if widens {
		j.Wraps++
	} else if !c.Skip && !c.Waits && r.Attempt > j.Forgiven && len(r.Steps) == 0 {
		j.Voids++
	}
	j.Widens = !j.Tiles.IsZero()
	j.Voided, j.Forgiven, j.Steps = r.Number, 0, nil
	t.record(&audit.RoundVoid{Job: j.Name, Round: r.Number, Attempt: r.Attempt, Skipped: c.Skip})
	onlyVoid := reasons.New(reasons.NoRoundClosed, r.Number, why)
	switch {
	// Nodes would send the same values in another round, so the run must fail. The time of the
	// failure is the command's timestamp. If the round was abandoned by a restore from backup,
	// there is no timestamp, so use the time at which the round was opened.
	case r.Masks.Repeats:
		t.fail(j, spec, cmp.Or(c.TimeMs, r.Masks.Time),
			reasons.New(reasons.RoundVoid, r.Number, why))
	case j.Voids >= spec.MaxAttempts:
		t.fail(j, spec, c.TimeMs, reasons.New(reasons.RoundsVoid, j.Voids, r.Number, why))
	case j.Unevaluated:
		return t.stopEarly(j, spec, r)
	case r.Number < spec.Rounds:
	case spec.EveryMs > 0 && c.TimeMs > 0:
		t.fail(j, spec, c.TimeMs, onlyVoid)
	case spec.EveryMs > 0:
		t.beginRest(j, spec, r.Masks.Time, onlyVoid)
	default:
		t.end(j, JobFailed, reasons.Join(onlyVoid, j.moreRoundsHint()))
	}
	return nil
}

// moreRoundsHint returns advice on how to add rounds.
func (j *Job) moreRoundsHint() *reasons.Reason {
	return reasons.New(reasons.FixMoreRounds, j.Name)
}

// voidNotes returns a note on how many rounds of a finished job were void, or nil if none were.
func (j *Job) voidNotes() []advice.Text {
	void := 0
	for _, r := range j.Rounds {
		if r.isVoid() {
			void++
		}
	}
	if void == 0 || j.State != JobFinished || j.Early > 0 {
		return nil
	}
	return []advice.Text{advice.New("void rounds, which produced no model: ", void, "; ",
		j.moreRoundsHint().Advice())}
}

// hasOnlyVoidRounds reports whether a job has reached its last training round without a new model
// to release, because its rounds were void.
func (j *Job) hasOnlyVoidRounds(spec *choirv1.JobSpec) bool {
	last := j.Current()
	return last != nil && last.isVoid() && last.Number >= spec.Rounds && !j.Unevaluated
}

func (r *Round) isVoid() bool { return r.Masks != nil && r.Masks.Void }

// requiredVoidRound returns the job's last round if it is void and the run cannot continue without
// its result. Otherwise it returns nil.
func (j *Job) requiredVoidRound() *Round {
	if r := j.Current(); r != nil && r.isVoid() && r.Masks.Repeats {
		return r
	}
	return nil
}

// planAfterVoidRound makes sure that a new run can renumber its rounds if it has to. Only a run
// with a non-empty plan can renumber them, so planAfterVoidRound sets p.Why if the plan p is empty.
// Renumbering is needed in two cases:
//
//   - Round 0, which collects statistics, is void and must be repeated under another number.
//   - Round numbers were lost in a restore from backup.
//
// p.Why is stored in the state and the audit log, so its text must not be reworded.
func (j *Job) planAfterVoidRound(p *review.Plan) {
	r := j.requiredVoidRound()
	if r != nil && (r.Number == 0 || r.Masks.Skipped) && *p == (review.Plan{}) {
		p.Why = fmt.Sprintf("round %d is void", r.Number)
	}
}

// checkContinue returns an error if a job cannot be continued as requested, for example because it
// would repeat a masked sum.
func (j *Job) checkContinue(spec *choirv1.JobSpec, rounds uint64) error {
	switch {
	case j.Final != "":
		return fmt.Errorf("continue job %s: %w: %s", j.Name, ErrState, j.Final)
	case rounds > 0 && j.requiredVoidRound() != nil:
		return fmt.Errorf("continue job %s: %w: the current run needs the result of round %d, which is "+
			"void; continue the job without --rounds", j.Name, ErrState, j.Current().Number)
	case rounds == 0 && j.Wakes == 0 && j.hasOnlyVoidRounds(spec):
		return fmt.Errorf("continue job %s: %w: the job has no new model, because its last rounds were "+
			"void; %s",
			j.Name, ErrState, j.moreRoundsHint().Sentence())
	}
	return nil
}
