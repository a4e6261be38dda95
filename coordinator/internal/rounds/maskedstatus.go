package rounds

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// maskingReports holds the progress of each job's masked rounds, such as the current step and the
// missing nodes. The job's status shows this progress. A coordinator records it only while it is
// the leader, so it may be out of date. The zero value is ready to use.
type maskingReports struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]*stepReport
}

type stepReport struct {
	*choirv1.MaskingReport
	began time.Time // when the step started
	// `validates` maps each node's name to whether the node has validation rows. A node reports
	// this together with its public keys at the start of a masked round.
	validates map[string]bool
	// `silenced` is true if a round had no evaluation although its nodes were present, because they
	// sent no evaluations. The job's status then keeps showing the explanation
	// (MaskingReport.Evaluations) until the next training round.
	silenced bool
	// `futile` counts the consecutive rounds that showed that the run cannot be released.
	futile int
}

// edit passes a job's status report to the function `change`, while holding the lock. That function
// must replace slices rather than modify them in place, because readers may still use them.
func (m *maskingReports) edit(job string, change func(*stepReport)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byJob == nil {
		m.byJob = map[string]*stepReport{}
	}
	if m.byJob[job] == nil {
		m.byJob[job] = &stepReport{MaskingReport: &choirv1.MaskingReport{}}
	}
	change(m.byJob[job])
}

// begin records that the leader has started waiting for a step of a round. It also removes the
// reports of deleted jobs.
func (m *maskingReports) begin(
	s *state.State, key *choirv1.RoundKey, step choirv1.Step, term uint64, now time.Time,
) {
	m.edit(key.Job, func(r *stepReport) {
		r.Term, r.Key, r.Step, r.Missing, r.began = term, key, step, nil, now
		maps.DeleteFunc(m.byJob, func(job string, _ *stepReport) bool { return s.Jobs[job] == nil })
	})
}

// recordMissing records the nodes that have not responded in the current step.
func (m *maskingReports) recordMissing(job string, nodes []string) {
	m.edit(job, func(r *stepReport) { r.Missing = slices.Clone(nodes) })
}

// recordLeftOut records the nodes that could not be placed in a group.
func (m *maskingReports) recordLeftOut(job string, nodes []secagg.LeftOut) {
	m.edit(job, func(r *stepReport) {
		r.LeftOut = nil
		for _, l := range nodes[:min(len(nodes), presence.MaxDeclines)] {
			r.LeftOut = append(r.LeftOut, &choirv1.NodeDecline{Node: l.Name, Reason: l.Reason})
		}
	})
}

// MaskingReport returns the status that this coordinator has recorded for a job's masked rounds, or
// nil if it has none.
func (rs *Rounds) MaskingReport(job string) *choirv1.MaskingReport {
	rs.reports.mu.Lock()
	defer rs.reports.mu.Unlock()
	r := rs.reports.byJob[job]
	if r == nil {
		return nil
	}
	return &choirv1.MaskingReport{Term: r.Term, Key: r.Key, Step: r.Step,
		StepMs:  uint64(max(rs.Config.Now().Sub(r.began), 0).Milliseconds()),
		Missing: slices.Sorted(slices.Values(r.Missing)), LeftOut: r.LeftOut,
		Evaluations: r.Evaluations}
}

// explainZeros adds an explanation to the job's status if any secure aggregation group sends zeros
// instead of its evaluations. A group sends zeros if only a few of its nodes have validation rows,
// because the sum could then reveal one node's result.
func (m maskedAggregation) explainZeros(ctx context.Context, r *state.Round) {
	k, err := m.setup.fixedKeys(ctx, r)
	if err != nil || r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS ||
		r.Masks.Apart() && !m.declared.Differences {
		return
	}
	blind, text := 0, ""
	for i, g := range k.roster.Groups {
		sharers := secagg.Set(r.Masks.Groups[i].Sharers)
		if !g.Evaluates(sharers) && slices.ContainsFunc(g.Members,
			func(m secagg.Member) bool { return m.Evaluated }) && sharers != 0 {
			blind++
			text = fmt.Sprintf("%d of %d groups send zeros instead of evaluations, because too few of "+
				"their nodes have validation rows to conceal individual results. In every subset of %d nodes "+
				"of a group, at least %d must have validation rows",
				blind, len(k.roster.Groups), g.Threshold(), g.HideAmong+g.Colluders)
		}
	}
	m.reports.edit(m.job, func(r *stepReport) {
		if text != "" || !r.silenced {
			r.Evaluations, r.silenced = text, false
		}
	})
}

// MaskingStatus describes the masking groups of a round. It returns nil for an unmasked round.
func MaskingStatus(r *state.Round) *choirv1.MaskingStatus {
	if r.Masks == nil {
		return nil
	}
	out := &choirv1.MaskingStatus{Void: r.Masks.Void, Wrapped: r.Masks.Wrapped,
		Adopted: r.Masks.Adopted}
	if !r.Over() {
		out.Step = r.Masks.Step
	}
	for _, g := range r.Masks.Groups {
		out.Groups = append(out.Groups, &choirv1.GroupStatus{
			Threshold: g.Threshold, HideAmong: g.HideAmong, Colluders: g.Colluders, Members: g.Size,
			Sharers:   uint32(secagg.Set(g.Sharers).Len()),
			Survivors: uint32(secagg.Set(g.Survivors).Len()), Counted: g.Counted,
		})
		if g.Heaviest != "" {
			last := out.Groups[len(out.Groups)-1]
			last.Share = &choirv1.Share{Node: g.Heaviest, Ppm: g.SharePPM}
			last.HeaviestLeft = r.Over() && g.Survivors != 0 &&
				!secagg.Set(g.Survivors).Has(g.HeaviestAt)
		}
	}
	return out
}
