package coordinator

import (
	"context"

	"choir.example/internal/job/capability"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/schemafit"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// addSchemaFit adds data validation results to a job's status. The results list and describe the
// nodes whose data differs strongly from the job's statistics. They also describe any data that the
// job's schema does not cover. addSchemaFit fetches the nodes' reports from all coordinators.
func (c *Coordinator) addSchemaFit(
	ctx context.Context, s *state.State, j *state.Job, out *choirv1.JobStatus,
) {
	out.OddNodes = c.presence.OutlierNodes(ctx, s, j)
	misfit, spec := schemafit.Of(j.Review.Message(), out.OddNodes), j.MustSpec()
	proposed, refusal := c.rounds.ProposalStatus(ctx, s, j)
	if refusal != "" {
		out.Notes = append(out.Notes, "the values that nodes propose were not added: "+refusal)
	}
	if misfit == nil {
		return
	}
	misfit.Baskets = j.Declared().Family.UsesLog
	misfit.Proposed = proposed && refusal == ""
	var table string
	if reads, err := state.Reads(spec); err == nil {
		table = reads.Table
	}
	notes := misfit.Lines(j.Name, table, spec.EveryMs > 0 && !j.Ended(),
		j.Declared().Family.Has(capability.Trainer))
	out.Notes = append(out.Notes, advice.Offer(&out.Offers, notes...)...)
}

// Fit returns notes on how the nodes' data deviates from a job's schema and statistics.
func (c consoleSource) Fit(ctx context.Context, s *state.State, j *state.Job) []advice.Text {
	out := &choirv1.JobStatus{}
	c.addSchemaFit(ctx, s, j, out)
	return advice.Restore(out.Offers, out.Notes...)
}
