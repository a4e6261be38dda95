package rounds

import (
	"choir.example/fedavg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// reviewed selects the candidate models that nodes will compare row by row in an evaluation round,
// and returns their indexes. This comparison is called a review.
func (rs *Rounds) reviewed(plan *choirv1.OpenRound) []uint32 {
	s := rs.Replica.State()
	j := s.Jobs[plan.Key.Job]
	if j == nil {
		return nil
	}
	spec := j.MustSpec()
	var candidates []state.Digest
	for _, id := range plan.Candidates {
		candidates = append(candidates, state.Digest(id))
	}
	reviewed, _ := j.Reviewable(spec, candidates, plan.Sets, plan.HasRival)
	return reviewed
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
