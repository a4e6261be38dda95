package rounds

import (
	"context"
	"fmt"
	"math"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// round runs one attempt at one round of a job. It skips the steps that are already committed to
// the Raft log, so a new leader can call it to finish an attempt that the previous leader started.
// Statistics, training and evaluation rounds all follow these steps; they differ only in what the
// updates contain.
func (rs *Rounds) round(ctx context.Context, term uint64, job string) error {
	// Steps 1 to 3: plan the round, commit its opening, and invite the nodes. Each invited node
	// receives its task in the reply to its poll.
	r, err := rs.open(ctx, term, job)
	if err != nil {
		return err
	}
	// Choose how updates are summed: with or without secure aggregation.
	updates := rs.aggregationOf(job, r)
	if err := updates.collect(ctx); err != nil { // step 4: wait while all coordinators receive updates
		return err
	}
	if err := rs.cut(ctx, job, r, updates); err != nil { // step 5: stop accepting updates
		return err
	}
	done, err := rs.Memory.reserve(ctx, job)
	if err != nil {
		return err
	}
	defer done()
	// Step 6: add up the committed batches of updates. The round's cost is deducted from the nodes'
	// privacy budgets before the sum is used.
	counted, err := updates.combine(ctx)
	if err != nil {
		return err
	}
	made, err := rs.storeResult(ctx, job, r, counted) // step 7: compute and store the result
	if err != nil {
		return err
	}
	return rs.close(ctx, job, r, counted, made) // step 8: commit the result
}

// open returns the job's active round, or plans and opens one.
func (rs *Rounds) open(ctx context.Context, term uint64, job string) (*state.Round, error) {
	if r := rs.Replica.State().Jobs[job].Active(); r != nil {
		return r, nil
	}
	plan, err := rs.plan(ctx, term, job)
	if err != nil {
		return nil, err
	}
	if plan.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		if err := rs.planCandidates(ctx, plan); err != nil {
			return nil, err
		}
		plan.Reviewed = rs.reviewed(plan)
		rs.planBaselines(plan)
	}
	if err := rs.planTiles(ctx, plan); err != nil {
		return nil, err
	}
	rs.adopt(ctx, plan)
	if err := rs.ProposeAsLeader(ctx,
		&choirv1.Command{Body: &choirv1.Command_OpenRound{OpenRound: plan}}); err != nil {
		return nil, err
	}
	// The invited nodes may be polling other coordinators. Notify those coordinators of the new
	// round immediately, so that they can hand out the tasks without delay.
	rs.Replica.AnnounceCommit()
	r := rs.Replica.State().Jobs[job].Active()
	if r == nil {
		return nil, fmt.Errorf("open round %d of job %s: %w", plan.Key.Round, job, state.ErrStale)
	}
	rs.turns.note(rs.Replica.State(), job, r, plan.Devices, rs.Config.Now())
	return r, nil
}

// Latest returns the latest applied state of round r, or nil if the round no longer exists.
func (rs *Rounds) Latest(job string, r *state.Round) *state.Round {
	return rs.Replica.State().Jobs[job].Find(r.Number, r.Attempt)
}

// cut commits a Raft entry that stops the round from accepting updates. The round's result includes
// only the updates that were committed before this entry.
func (rs *Rounds) cut(ctx context.Context, job string, r *state.Round, a aggregation) error {
	if rs.Latest(job, r).Phase != state.PhaseOpen {
		return nil
	}
	c := &choirv1.CutRound{Key: r.Key(job), Term: r.Term}
	if err := a.prepare(ctx, c); err != nil {
		return err
	}
	return rs.ProposeAsLeader(ctx, &choirv1.Command{Body: &choirv1.Command_CutRound{CutRound: c}})
}

// close commits the round's result, which also appends the round's record to the audit log.
func (rs *Rounds) close(
	ctx context.Context, job string, r *state.Round, all *roundUpdates, m roundResult,
) error {
	j, sum := rs.Replica.State().Jobs[job], all.total()
	spec, minCohort := j.MustSpec(), j.Declared().LeastEvaluated
	review, err := rs.reviewOf(j, r, sum)
	if err != nil {
		return err
	}
	cmd := &choirv1.CloseRound{Key: r.Key(job), Sum: all.digest[:], Term: r.Term, Review: review,
		Counted: state.Bitmap(all.counted), Steps: all.steps, ErasedPpm: all.underflowPPM}
	if !all.nextTiles.IsZero() {
		cmd.Tiles = all.nextTiles[:]
	}
	if cmd.Estimates, err = rs.estimates(ctx, j, r, all); err != nil {
		return err
	}
	if !all.subtotal.IsZero() {
		cmd.Subtotal, cmd.SubtotalRows = all.subtotal[:], validationRowsIn(sum)
		minCohort = math.MaxInt64 // publish no metrics yet
	}
	if !m.model.IsZero() {
		cmd.Model, cmd.Shadow = m.model[:], m.shadow
	}
	if !m.statistics.IsZero() {
		cmd.Statistics = m.statistics[:]
	}
	if !m.strategy.IsZero() {
		cmd.StrategyState = m.strategy[:]
	}
	for i := range sum.Evaluations {
		e := publishedEvaluation(sum, i, minCohort)
		e.Reported = publishedMetrics(sum.Evaluations[i].Reported, minCohort)
		cmd.Evaluations = append(cmd.Evaluations, e)
	}
	if err := rs.addDistances(j, r, sum, cmd.Evaluations); err != nil {
		return err
	}
	if err := rs.addBaselines(j, r, sum, cmd.Evaluations); err != nil {
		return err
	}
	if len(cmd.Evaluations) > 0 && cmd.Evaluations[0].Nodes > 0 {
		cmd.Sets = all.sets
	}
	if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && sum.Cut.Updates >= int64(spec.MinimumCohort) {
		// Publish the fraction of coordinates that were outside the quantisation grid. The
		// condition above requires that at least a minimum cohort of nodes reported this fraction.
		// With fewer nodes, it would reveal too much about each of them.
		cmd.CutPpm = sum.CutMillionths()
	}
	command := &choirv1.Command{Body: &choirv1.Command_CloseRound{CloseRound: cmd},
		Weights: rs.Weights(ctx, cmd.Model)}
	// Apply decides for a round that opened before all coordinators were upgraded.
	if protocol.LeaderDecisions.In(r.Protocol) {
		if err := rs.addDecision(ctx, r, command); err != nil {
			return err
		}
	}
	return rs.ProposeAsLeader(ctx, command)
}
