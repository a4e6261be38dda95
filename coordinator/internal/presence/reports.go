package presence

import (
	"context"
	"time"

	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

// maxModels is the maximum number of models kept from a node's report.
const maxModels = 64

// NoteReport records the expiry time of a node's certificate. It also stores the node's status
// report if that is not nil. It ignores a poll that the node has cancelled, because the next poll
// may already have delivered a newer report.
func (p *Tracker) NoteReport(
	poll context.Context, node string, report *choirv1.NodeReport, expires time.Time,
) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if poll.Err() != nil {
		return
	}
	r := p.recordOf(node)
	r.expires = expires.UnixMilli()
	if report != nil {
		r.report = sanitizeReport(report)
	}
}

// sanitizeReport returns a copy of a node's status report that is limited in size and safe to
// print.
func sanitizeReport(r *choirv1.NodeReport) *choirv1.NodeReport {
	out := &choirv1.NodeReport{Version: printable(r.Version), Predicts: r.Predicts,
		Damage: printable(r.Damage), Mended: r.Mended, OddColumns: sanitizeOutliers(r.OddColumns)}
	out.Trouble, out.TroubleCause = reasonpb.Encode(sanitize(r.Trouble, r.TroubleCause))
	for _, m := range r.Models[:min(len(r.Models), maxModels)] {
		clean := &choirv1.ModelReport{Model: printable(m.Model),
			Version: m.Version, VerifiedOnly: m.VerifiedOnly, Offered: m.Offered,
			Recalled: m.Recalled[max(0, len(m.Recalled)-maxModels):]}
		clean.Reason, clean.Cause = reasonpb.Encode(sanitize(m.Reason, m.Cause))
		out.Models = append(out.Models, clean)
	}
	for _, name := range r.OnlyModels[:min(len(r.OnlyModels), maxModels)] {
		out.OnlyModels = append(out.OnlyModels, printable(name))
	}
	return out
}
