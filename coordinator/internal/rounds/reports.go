package rounds

import (
	"context"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// maxModels is the most models that are kept of a node's report.
const maxModels = 64

// NoteReport records when a node's certificate expires and, unless it is nil, the node's report.
func (p *Presence) NoteReport(node string, report *choirv1.NodeReport, expires time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.of(node)
	r.expires = expires.UnixMilli()
	if report != nil {
		r.report = cleanReport(report)
	} else if r.protocol < protocol.V3 { // it may have been downgraded
		r.report = nil
	}
}

// cleanReport returns a copy of bounded size that is safe to print.
func cleanReport(r *choirv1.NodeReport) *choirv1.NodeReport {
	out := &choirv1.NodeReport{Version: printable(r.Version), Predicts: r.Predicts,
		Trouble: printable(r.Trouble)}
	for _, m := range r.Models[:min(len(r.Models), maxModels)] {
		out.Models = append(out.Models, &choirv1.ModelReport{Model: printable(m.Model),
			Version: m.Version, VerifiedOnly: m.VerifiedOnly, Offered: m.Offered,
			Reason: printable(m.Reason), Recalled: m.Recalled[max(0, len(m.Recalled)-maxModels):]})
	}
	for _, name := range r.OnlyModels[:min(len(r.OnlyModels), maxModels)] {
		out.OnlyModels = append(out.OnlyModels, printable(name))
	}
	return out
}

// Fleet asks all coordinators for every node that they remember, with its report.
func (rs *Rounds) Fleet(ctx context.Context, s *state.State) Sightings {
	all := rs.Presence.Recent(rs.Config.Now(), memoryWindow, "")
	for _, reply := range rs.Peers.AskResponsive(ctx, s.Coordinators,
		&choirv1.PresenceRequest{Reports: true, SeenMs: uint64(memoryWindow / time.Millisecond)}) {
		all.take(reply)
	}
	return all
}
