package rounds

import (
	"cmp"
	"context"

	"choir.example/fedavg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// statisticsShare limits a job's statistics to one enrolled device in this many. Some devices never
// return, and later jobs need unused rows too.
const statisticsShare = 3

// statisticsGoal returns the number of updates that the statistics of a masked device job need.
func statisticsGoal(s *state.State, j *state.Job, spec *choirv1.JobSpec) int64 {
	goal := j.Declared().DeviceGoal(spec, choirv1.RoundKind_ROUND_KIND_STATISTICS, j.Began)
	return max(min(int64(goal), int64(s.DeviceCount()/statisticsShare)), int64(spec.MinimumCohort))
}

// addEarlier adds the sums of the round's earlier attempts to this attempt's. If the total is still
// too small for a result, it stores the total for the next attempt.
func (m maskedAggregation) addEarlier(ctx context.Context, all *roundUpdates) (err error) {
	s := m.Replica.State()
	j := s.Jobs[m.job]
	if j == nil {
		return state.ErrStale
	}
	if id := j.Subtotal.Sum; !id.IsZero() {
		body, err := m.blobs.Get(ctx, id)
		if err == nil {
			all.withEarlier, err = fedavg.DecodeSum(body)
		}
		if err == nil {
			err = all.withEarlier.Merge(all.sum)
		}
		if err != nil {
			return abandonf("cannot add the sum of the round's earlier attempts: %v", err)
		}
	}
	total := all.total()
	complete := total.Count >= statisticsGoal(s, j, m.spec)
	if m.initial.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		complete = validationRowsIn(total) >= uint64(m.spec.MinimumValidationRows)
	}
	if !complete {
		all.subtotal, err = m.storeUncached(ctx, total.Encode())
	}
	return err
}

// total returns the sum from which the round's statistics or evaluations are computed.
func (u *roundUpdates) total() *fedavg.Sum { return cmp.Or(u.withEarlier, u.sum) }

func validationRowsIn(sum *fedavg.Sum) uint64 {
	if len(sum.Evaluations) == 0 {
		return 0
	}
	return uint64(sum.Evaluations[0].Examples)
}

// planCandidates lists the models of an evaluation round. Attempts that add to a subtotal evaluate the
// same models as the earlier ones.
func (rs *Rounds) planCandidates(ctx context.Context, plan *choirv1.OpenRound) error {
	j := rs.Replica.State().Jobs[plan.Key.Job]
	if j == nil {
		return state.ErrStale
	}
	if earlier := j.SubtotalOf(plan.Key.Round); len(earlier.Candidates) > 0 {
		for _, id := range earlier.Candidates {
			plan.Candidates = append(plan.Candidates, id[:])
		}
		plan.HasRival = earlier.HasRival
		return nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	own, err := rs.candidates(ctx, j, p)
	if err != nil {
		return err
	}
	all, err := rs.withRival(ctx, j, p, own)
	for _, v := range all {
		plan.Candidates = append(plan.Candidates, v.Blob)
	}
	plan.HasRival = len(all) > len(own) && j.Served.IsZero()
	return err
}
