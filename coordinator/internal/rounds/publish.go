package rounds

import (
	"bytes"
	"context"

	"choir.example/internal/coordinator/state"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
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

// publish commits the release of a job whose rounds have all closed. It writes only digests and
// sums to the Raft log. The state machine uses these to decide, in exact integer arithmetic,
// whether each variant passes its quality gate. `spent` is the reason why a private job is ending
// early, or empty if it is not.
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
	var measured scores
	if len(spec.Validation) > 0 || p.Declared.Synthetic {
		if measured, err = rs.evaluatePublic(ctx, j, p, cmd); err != nil {
			return err
		}
	} else {
		// A run that is evaluated on recent rows needs no second comparison on those.
		var recent review.Window
		if j.Plan.Validation.All() {
			served, _ := s.Newest(spec.Model)
			recent = served.Train
		}
		measured = nodeScores(j, p, recent)
		winner, _, _ := j.Winner(spec)
		names := p.variants()
		cmd.Round, cmd.Evaluation = winner.Round, j.Closed(spec.Rounds+1).Key(job)
		for i, id := range winner.Variants {
			file, err := rs.blobs.Open(ctx, id)
			if err != nil {
				return abandonf("cannot load variant %s: %v", names[i], err)
			}
			file.Close()
			cmd.Variants = append(cmd.Variants,
				&choirv1.Variant{Name: names[i], Blob: id[:], Bytes: uint64(file.Size())})
		}
	}
	if err := rs.passGate(ctx, p, cmd, measured); err != nil {
		return err
	}
	var files [][]byte
	for _, v := range cmd.Variants {
		files = append(files, v.Blob)
	}
	return rs.ProposeAsLeader(ctx, &choirv1.Command{Weights: rs.Weights(ctx, files...),
		Body: &choirv1.Command_PublishRelease{PublishRelease: cmd}})
}
