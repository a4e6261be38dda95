package state

import (
	"fmt"

	"choir.example/internal/eval/releasegate"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// The leader decides whether a model is released, lost or held; see releasegate.Decide. Apply compares
// no metrics. It checks only what protects users from a faulty leader: the decision is current, and
// enough nodes have evaluated the model.

// decision is the leader's decision on a job's model. The model is released if it is neither lost nor
// held.
type decision struct {
	lost *reasons.Reason
	hold *Hold
	// withheld says for each variant why it failed its quality gate, or is "" if it passed.
	withheld []string
}

// checkDecisionIsCurrent rejects a decision that was made before the newest release appeared, or
// before the federation adopted protocol 8. The leader then decides again.
func (t *transition) checkDecisionIsCurrent(model string, c *choirv1.GateDecision) error {
	if protocol.LeaderDecisions.In(t.Speaks()) && c.GetOutcome() == "" {
		return fmt.Errorf("the leader's decision on %s has no outcome: %w", model, ErrStale)
	}
	if newest, _ := t.Newest(model); c != nil && newest.Version != c.Newest {
		return fmt.Errorf("compare with release %d of %s: %w", c.Newest, model, ErrStale)
	}
	return nil
}

// readDecision validates and converts the decision in a PublishRelease command.
func (t *transition) readDecision(
	j *Job, spec *choirv1.JobSpec, c *choirv1.PublishRelease, e evaluated,
) (d decision, _ error) {
	if !protocol.LeaderDecisions.In(t.Speaks()) {
		return t.legacyDecision(j, spec, c, e)
	}
	for i, v := range c.Variants {
		if v.Published != (v.Reason == "") || v.Reason == audit.ReasonHeld || len(v.Reason) > MaxReason {
			return d, fmt.Errorf("%w: variant %s must be either published, or withheld with a reason",
				ErrFormat, v.Name)
		}
		switch {
		case !v.Published:
		case !c.Variants[0].Published:
			return d, fmt.Errorf("%w: variant %s cannot be published without float32", ErrFormat, v.Name)
		case e.round == nil && e.variants[i].Examples == 0:
			return d, fmt.Errorf("%w: variant %s was evaluated on no rows", ErrFormat, v.Name)
		case e.round != nil && j.evaluatingNodes(e.round, e.winner.First+i) < int64(spec.MinimumCohort):
			return d, fmt.Errorf("%w: variant %s cannot be published, because fewer nodes than the "+
				"minimum cohort have evaluated it", ErrCohort, v.Name)
		}
		d.withheld = append(d.withheld, v.Reason)
	}
	why := reasonpb.Of(c.Gate)
	switch outcome := releasegate.Outcome(c.Gate.Outcome); {
	case outcome == releasegate.Released && why == nil && c.Variants[0].Published:
		return d, nil
	case outcome == releasegate.Held:
		d.hold = &Hold{Why: why}
	case outcome == releasegate.Lost && spec.EveryMs > 0:
		d.lost = why
	default:
		return d, fmt.Errorf("%w: the outcome %.20q does not fit job %s, the reason or the variants",
			ErrFormat, outcome, j.Name)
	}
	return d, checkReason(c.Gate)
}

// runOutcome returns the outcome of a recurring job's run and, unless that is RunReleased, why it
// makes no release. `nodes` is the number of nodes that have evaluated the model.
func (t *transition) runOutcome(
	j *Job, spec *choirv1.JobSpec, now, nodes int64, d decision,
) (outcome string, why *reasons.Reason) {
	if why := t.whySuperseded(j, spec); why != nil {
		return RunOvertaken, why
	}
	if why := t.recordEvaluators(j, spec, now, nodes); why != nil {
		return RunHeld, why
	}
	if d.lost != nil {
		return RunLost, d.lost
	}
	return RunReleased, nil
}
