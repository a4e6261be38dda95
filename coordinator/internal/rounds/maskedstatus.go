package rounds

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// maskingReports holds what this coordinator knew of each job's masked rounds when it last led. The
// zero value is empty.
type maskingReports struct {
	mu    sync.Mutex // guards byJob
	byJob map[string]*stepReport
}

type stepReport struct {
	*choirv1.MaskingReport
	began     time.Time       // of the step
	validates map[string]bool // as each node announced with its latest keys
	silenced  bool            // Evaluations is about present nodes, and holds until the next training round
}

// edit changes a job's report. Lists are replaced, never changed in place.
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

// begin records that the leader waits for a round's step, and forgets deleted jobs.
func (m *maskingReports) begin(
	s *state.State, key *choirv1.RoundKey, step choirv1.Step, term uint64, now time.Time,
) {
	m.edit(key.Job, func(r *stepReport) {
		r.Term, r.Key, r.Step, r.Missing, r.began = term, key, step, nil, now
		maps.DeleteFunc(m.byJob, func(job string, _ *stepReport) bool { return s.Jobs[job] == nil })
	})
}

// recordMissing records whose answers the step lacks.
func (m *maskingReports) recordMissing(job string, nodes []string) {
	m.edit(job, func(r *stepReport) { r.Missing = slices.Clone(nodes) })
}

// recordLeftOut records the nodes that the groups could not take.
func (m *maskingReports) recordLeftOut(job string, nodes []secagg.LeftOut) {
	m.edit(job, func(r *stepReport) {
		r.LeftOut = nil
		for _, l := range nodes[:min(len(nodes), presence.MaxDeclines)] {
			r.LeftOut = append(r.LeftOut, &choirv1.NodeDecline{Node: l.Name, Reason: l.Reason})
		}
	})
}

// MaskingReport returns what this coordinator knows of a job's masked rounds, or nil.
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

// explainZeros records why groups send zeros in place of their evaluations, if any do.
func (m maskedAggregation) explainZeros(ctx context.Context, r *state.Round) {
	k, err := m.setup.fixedKeys(ctx, r)
	if err != nil || r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS || r.Masks.Apart() {
		return
	}
	blind, text := 0, ""
	for i, g := range k.roster.Groups {
		sharers := secagg.Set(r.Masks.Groups[i].Sharers)
		if !g.Evaluates(sharers) && slices.ContainsFunc(g.Members,
			func(m secagg.Member) bool { return m.Evaluated }) && sharers != 0 {
			blind++
			text = fmt.Sprintf("evaluations of %d of %d groups are zeros: too few of their nodes have "+
				"validation rows to hide each other; any %d nodes of a group must include %d "+
				"that have some", blind, len(k.roster.Groups), g.Threshold(), g.HideAmong+g.Colluders)
		}
	}
	m.reports.edit(m.job, func(r *stepReport) {
		if text != "" || !r.silenced {
			r.Evaluations, r.silenced = text, false
		}
	})
}

// MaskingStatus describes the groups of a round. It is nil for a plain round.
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
