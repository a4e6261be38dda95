package rounds

import (
	"context"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// reviewed returns the candidate models that nodes will review in a planned evaluation round. In a
// review, a node compares the candidates row by row.
//
// An older node sends no review. In an unmasked round, the missing review counts as zeros. In a
// masked round, that node's update would be shorter than the others, so there is no review if the
// round may invite an older node.
func (rs *Rounds) reviewed(ctx context.Context, plan *choirv1.OpenRound) []uint32 {
	s := rs.Replica.State()
	j := s.Jobs[plan.Key.Job]
	if j == nil || !protocol.Reviews.In(s.Speaks()) {
		return nil
	}
	spec := j.MustSpec()
	if j.Declared().Masks.On {
		all := rs.survey(ctx, s, j, spec)
		older := slices.DeleteFunc(s.NodeNames(),
			func(node string) bool { return protocol.Reviews.In(all[node].Protocol) })
		for i, bits := range bitmap(s.NodeNames(), older) {
			if i < len(plan.Available) && plan.Available[i]&bits != 0 {
				return nil
			}
		}
	}
	var candidates []state.Digest
	for _, id := range plan.Candidates {
		candidates = append(candidates, state.Digest(id))
	}
	reviewed, _ := j.Reviewable(spec, candidates, plan.Sets)
	return reviewed
}

// reviewOf extracts the review from a round's sum. It returns nil if there is no review that may be
// published.
func (rs *Rounds) reviewOf(
	j *state.Job, r *state.Round, sum *fedavg.Sum,
) (*choirv1.Review, error) {
	if len(r.Reviewed) == 0 {
		return nil, nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	layout := p.forRound(r).Review
	read, err := layout.Read(sum.Scalars[:layout.Len()], sum.Count, p.Declared.LeastEvaluated)
	if err != nil {
		return nil, abandon(err)
	}
	if p.Declared.Masks.On {
		read.HideNodes()
	}
	return read.Message(), nil
}

// addDistances adds to a round's published evaluations how far each variant's predictions deviate
// from those of the float32 model. Nodes send these distances with the review.
func (rs *Rounds) addDistances(
	j *state.Job, r *state.Round, sum *fedavg.Sum, to []*choirv1.EvaluationSum,
) error {
	if len(r.Reviewed) == 0 {
		return nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	scalars := sum.Scalars[p.forRound(r).Review.Len():]
	for i, distance := range p.Distances(len(r.Candidates)).Read(scalars, p.Declared.LeastEvaluated) {
		if to[i].Examples > 0 {
			to[i].DistancePpm = distance
		}
	}
	return nil
}
