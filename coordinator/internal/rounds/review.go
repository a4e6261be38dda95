package rounds

import (
	"context"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// reviewed selects the candidate models that nodes will compare row by row in an evaluation round,
// and returns their indexes. This comparison is called a review.
//
// Nodes with an older version of choir send no review. That is harmless in an unmasked round, where
// a missing review is read as zeros. In a masked round, all updates must have the same length.
// reviewed therefore returns nil if a masked round may invite such a node.
func (rs *Rounds) reviewed(ctx context.Context, plan *choirv1.OpenRound) []uint32 {
	s := rs.Replica.State()
	j := s.Jobs[plan.Key.Job]
	if j == nil || !protocol.Reviews.In(s.Speaks()) {
		return nil
	}
	spec := j.MustSpec()
	if j.Declared().Masks.On && !rs.allSupport(ctx, s, j, plan, protocol.Reviews) {
		return nil
	}
	var candidates []state.Digest
	for _, id := range plan.Candidates {
		candidates = append(candidates, state.Digest(id))
	}
	reviewed, _ := j.Reviewable(spec, candidates, plan.Sets)
	return reviewed
}

// allSupport reports whether every node that a planned round may invite supports a feature.
func (rs *Rounds) allSupport(
	ctx context.Context, s *state.State, j *state.Job, plan *choirv1.OpenRound, f protocol.Feature,
) bool {
	all := rs.survey(ctx, s, j, j.MustSpec())
	older := slices.DeleteFunc(s.NodeNames(),
		func(node string) bool { return f.In(all[node].Protocol) })
	for i, bits := range bitmap(s.NodeNames(), older) {
		if i < len(plan.Available) && plan.Available[i]&bits != 0 {
			return false
		}
	}
	return true
}

// reviewOf extracts the review (the nodes' row-by-row comparison of the candidate models) from the
// sum of a round's updates. It returns nil if the round has no review that may be published.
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

// addDistances records in each variant's evaluation how far the variant's predictions deviate from
// those of the float32 model. It reads these distances from the sum of the round's updates. Nodes
// send them only in rounds that compare models row by row.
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
