package rounds

import (
	"bytes"
	"context"

	"choir.example/internal/eval/releasegate"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// candidates returns the models that a job may release, in this order:
//
//   - The variants of the last round's model.
//   - The variants of the best round's model, if the job releases its best round and that model
//     differs.
func (rs *Rounds) candidates(
	ctx context.Context, j *state.Job, p *ParsedJob,
) ([]*choirv1.Variant, error) {
	out, err := rs.storeVariants(ctx, j, p, j.Model)
	if err != nil {
		return nil, err
	}
	return rs.withBest(ctx, p, j, out)
}

// withBest appends the variants of the best round's model to `out`, if the job is configured to
// release its best round. `out` must already hold the variants of the last round's model.
func (rs *Rounds) withBest(
	ctx context.Context, p *ParsedJob, j *state.Job, out []*choirv1.Variant,
) ([]*choirv1.Variant, error) {
	if !jobspec.ReleasesBest(p.spec) || j.Best.Round == 0 {
		return out, nil
	}
	best, err := rs.storeVariants(ctx, j, p, j.Best.Model)
	if err != nil {
		return nil, err
	}
	for i := range best {
		// The best and the last round may produce an identical variant, for example after
		// quantisation. The state machine rejects duplicate candidates, so treat the two models as
		// equally good and omit the best round's model.
		if bytes.Equal(best[i].Blob, out[i].Blob) {
			return out, nil
		}
	}
	return append(out, best...), nil
}

// publish decides whether the model of a job whose rounds have all closed is released, lost or held,
// and commits that decision. `spent` is the reason why a private job is ending early, or empty if it
// is not.
func (rs *Rounds) publish(ctx context.Context, term uint64, job, spent string) error {
	s := rs.Replica.State()
	j := s.Jobs[job]
	if s.WhyUnapproved(j, rs.Config.Now()) != "" {
		return rs.Replica.WaitForChange(ctx, scheduleCheckInterval)
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	spec := p.spec
	cmd := &choirv1.PublishRelease{Job: job, Term: term, Spent: spent}
	if spec.EveryMs > 0 || j.Limits.Until != 0 {
		cmd.TimeMs = rs.Config.Now().UnixMilli()
	}

	// A federation speaks protocol 7 until all its coordinators are upgraded.
	leaderDecides := protocol.LeaderDecisions.In(s.Speaks())

	// Choose between the last and the best round's model, on public rows or on those of the nodes.
	var measured measurements
	if len(spec.Validation) > 0 || p.Declared.Synthetic {
		measured, err = rs.evaluatePublic(ctx, j, p, cmd)
	} else {
		winner := chooseWinner(j, spec)
		if !leaderDecides {
			winner, _ = j.LegacyWinner(spec)
		}
		measured = nodeMeasurements(s, j, winner)
		cmd.Round = winner.Round
		cmd.Evaluation = j.Closed(spec.Rounds + 1).Key(job)
		cmd.Variants, err = rs.describeVariants(ctx, p, winner.Variants)
	}
	if err != nil {
		return err
	}

	// Another release may have appeared during the evaluation, so look up the rival only now.
	rival, err := rs.rivalOf(ctx, rs.Replica.State(), p)
	if err != nil {
		return err
	}
	evidence, err := gatherEvidence(j, p, cmd.Variants, measured, rival)
	if err != nil {
		return abandon(err)
	}
	if !leaderDecides {
		evidence.Run = nil // Apply compares the run, and needs the hold even if the run would lose
	}
	d := releasegate.Decide(evidence)
	cmd.Gate = &choirv1.GateDecision{Newest: rival.Version, Outcome: string(d.Outcome)}
	cmd.Gate.Reason, cmd.Gate.Cause = reasonpb.Encode(d.Why.Shorten(state.MaxReason / 4))
	var files [][]byte
	for i, v := range cmd.Variants {
		v.Published = d.Withheld[i] == ""
		v.Reason = d.Withheld[i]
		files = append(files, v.Blob)
	}
	if !leaderDecides {
		leaveDecisionToApply(cmd)
	}
	return rs.ProposeAsLeader(ctx, &choirv1.Command{Weights: rs.Weights(ctx, files...),
		Body: &choirv1.Command_PublishRelease{PublishRelease: cmd}})
}

// describeVariants returns the names and sizes of a model's stored variants.
func (rs *Rounds) describeVariants(
	ctx context.Context, p *ParsedJob, ids []state.Digest,
) (variants []*choirv1.Variant, _ error) {
	names := p.variants()
	for i, id := range ids {
		file, err := rs.blobs.Open(ctx, id)
		if err != nil {
			return nil, abandonf("cannot load variant %s: %v", names[i], err)
		}
		file.Close()
		variants = append(variants, &choirv1.Variant{Name: names[i], Blob: id[:], Bytes: uint64(file.Size())})
	}
	return variants, nil
}

// leaveDecisionToApply converts a command to protocol 7, in which the leader says only whether the
// model is held. Apply finds out itself that a model has no metric.
func leaveDecisionToApply(cmd *choirv1.PublishRelease) {
	if reasonpb.Of(cmd.Gate).Is(reasons.NoMetric) {
		cmd.Gate = &choirv1.GateDecision{Newest: cmd.Gate.Newest}
	}
	cmd.Gate.Outcome = ""
	evaluations := []*choirv1.EvaluationSum{cmd.Served}
	for _, v := range cmd.Variants {
		v.Published = false
		v.Reason = ""
		evaluations = append(evaluations, v.Evaluation)
	}
	for _, e := range evaluations {
		if e != nil {
			e.Values = nil
			e.AucMillionths = 0
		}
	}
}
