package rounds

import (
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/eval/difference"
	"choir.example/internal/eval/review"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// estimates turns the differences in a round's sum into an estimate for each model. It returns nil
// if the round has no differences, or too few nodes have validation rows.
func (rs *Rounds) estimates(
	ctx context.Context, j *state.Job, r *state.Round, all *roundUpdates,
) ([]*choirv1.Estimate, error) {
	if !j.Declared().Differences || len(all.sum.Differences) == 0 {
		return nil, nil
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	round := difference.Round{Stats: all.statistics, Window: j.Plan.Validation, Reviewed: r.Reviewed,
		MinNodes: p.Declared.LeastEvaluated}
	if r.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		m, err := rs.LoadModel(ctx, r.Candidates[0])
		if err != nil {
			return nil, err
		}
		round.Stats = m.Statistics
	}
	return p.forRound(r).Differences(r.Kind, len(r.Candidates)).Estimate(all.sum.Differences,
		round), nil
}

// explainEstimate records in the job's status which nodes leave a round of differences with too few
// validation rows for an estimate.
func (u *unmasking) explainEstimate() {
	u.reports.edit(u.job, func(r *stepReport) {
		if r.silenced {
			r.Evaluations = ""
		}
		without, able := u.byValidationRows(r.validates)
		r.silenced = u.declared.NodesEvaluate && len(without) > 0 &&
			int64(len(able)) < u.declared.LeastEvaluated
		if r.silenced {
			r.Evaluations = fmt.Sprintf("round %d has no evaluation because it needs %d nodes with validation "+
				"rows, but %s sent no evaluation; import validation rows on those nodes", u.round.Number,
				u.declared.LeastEvaluated, firstNames(without))
		}
		if r.silenced && u.spec.Goal == 0 {
			r.futile++
		} else {
			r.futile = 0
		}
	})
}

// fewestNodes returns the number of nodes without which a job opens no round. Other masked jobs
// wait for a complete fixed set instead.
func fewestNodes(j *state.Job, spec *choirv1.JobSpec) int {
	if j.Declared().Differences {
		return max(int(spec.MinimumCohort), j.SmallestSet())
	}
	return int(spec.MinimumCohort)
}

// keepsStatistics reports whether a masked network's next run must keep the served model's
// statistics, because new ones would describe fewer than half of the nodes in its fixed sets.
func (rs *Rounds) keepsStatistics(ctx context.Context, s *state.State, j *state.Job) bool {
	if !j.Declared().Differences {
		return false
	}
	spec := j.MustSpec()
	all := rs.survey(ctx, s, j, spec)
	available, _, _ := availableNodes(s, j, all)
	members := slices.DeleteFunc(slices.Concat(j.Fixed...),
		func(node string) bool { return !s.Nodes[node].May(spec) })
	complete := countEvaluators(s, j, available)
	return 2*complete < len(members) || complete < fewestNodes(j, spec)
}

// statisticsPatience is how long a masked network's later run waits for a complete fixed set.
const statisticsPatience = 10 * time.Second

// checkStatisticsWait fails a run whose fixed sets have become incomplete since it planned new
// statistics. The retry keeps the served model's. A run that needs new statistics for another
// reason waits.
func checkStatisticsWait(s *state.State, j *state.Job, free []string, waited time.Duration) error {
	optional := j.Plan.Trial || j.Plan.Why == review.Due
	if !j.Declared().Differences || len(nextWholeSets(j)) == 0 || j.Served.IsZero() || !optional ||
		waited < statisticsPatience || countEvaluators(s, j, free) >= j.SmallestSet() {
		return nil
	}
	return abandonf("no fixed set is complete, so the run cannot collect new statistics")
}

// withoutValidationRows returns the nodes that an evaluation round of differences must leave out,
// because their groups would otherwise send zeros; see secagg.Group.Evaluates. It returns none if
// too few would remain, so that the round can close without a result.
func (m maskedAggregation) withoutValidationRows(roster *secagg.Roster) map[string]bool {
	if !m.declared.Differences || m.initial.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE {
		return nil
	}
	without := map[string]bool{}
	for _, g := range roster.Groups {
		for _, member := range g.Members {
			if !member.Evaluated && !g.Evaluates(^secagg.Set(0)) {
				without[member.Name] = true
			}
		}
	}
	if countMembers(roster)-len(without) < max(m.required(), secagg.MinGroup) {
		return nil
	}
	return without
}
