package rounds

import (
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/present/advice"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Describe adds to a job's status which nodes the open round is waiting for. For a masked round, it
// also adds details that only the leader has, such as the nodes that were excluded.
func (rs *Rounds) Describe(
	ctx context.Context, s *state.State, j *state.Job, out *choirv1.JobStatus,
) {
	if r := admittingRound(j); r != nil {
		out.Reason, out.Cause = reasonpb.Encode(rs.whyAwaitsCheckIns(ctx, s, j, r))
		return
	}
	r := j.Current()
	if r == nil || r.Masks == nil {
		if r != nil && r.Phase == state.PhaseOpen {
			out.Slow, out.SlowNodes = rs.slowNodes(ctx, s, j.Name, r,
				slices.DeleteFunc(slices.Clone(r.Cohort), func(n string) bool { return accepted(r, n) }))
		}
		return
	}
	report := rs.MaskingReport(j.Name)
	for _, reply := range rs.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Masking: j.Name}) {
		if reply.Masking.GetTerm() > report.GetTerm() {
			report = reply.Masking
		}
	}
	for _, l := range report.GetLeftOut() {
		if !slices.ContainsFunc(out.LeftOut,
			func(d *choirv1.NodeDecline) bool { return d.Node == l.Node }) {
			out.LeftOut = append(out.LeftOut, l)
		}
	}
	if text := report.GetEvaluations(); text != "" {
		out.Notes = append(out.Notes, text)
	}
	if r.Over() || attempt.Of(report.GetKey()) != attempt.Of(r.Key(j.Name)) ||
		report.Step != r.Masks.Step || len(report.Missing) == 0 ||
		report.StepMs < uint64(slowAfter.Milliseconds()) {
		return
	}
	if r.Masks.Step == stepKeys || r.Masks.Step == stepInput {
		out.Slow, out.SlowNodes = rs.slowNodes(ctx, s, j.Name, r, report.Missing)
	}
	why := fmt.Sprintf("round %d is waiting in step %s for %s", r.Number, stepName(report.Step),
		firstNames(report.Missing))
	reason := reasons.Plain(why)
	if r.Masks.Step == stepUnmask && !j.Outlasts(r) {
		reason = reasons.Advise(why, "; the round's sum must not be computed twice, so either start ",
			"these nodes or end the job permanently with ", advice.Choir("job stop JOB", j.Name))
	}
	out.Reason, out.Cause = reasonpb.Encode(reason)
}

// slowAfter is how long an attempt must have been open before the nodes that it is waiting for
// count as slow.
const slowAfter = 5 * time.Second

// slowNodes finds the nodes that are delaying an open round. It returns those that have made the
// least progress, and the total number of slow nodes. `silent` lists the nodes that have not
// responded yet; slowNodes modifies that slice.
func (rs *Rounds) slowNodes(
	ctx context.Context, s *state.State, job string, r *state.Round, silent []string,
) (slow []*choirv1.SlowNode, all uint32) {
	opened := rs.Openings.Of(r.Key(job)).At
	open := rs.Config.Now().Sub(opened)
	if opened.IsZero() || open < slowAfter {
		return nil, 0
	}
	return rs.presence.Slow(ctx, s, attempt.Of(r.Key(job)), open, silent)
}
