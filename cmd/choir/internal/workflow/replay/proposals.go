package replay

import (
	"context"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"

	"golang.org/x/sync/errgroup"
)

// proposalLead is how long before a run the nodes send their proposals. It must be well under an
// hour, after which coordinators ignore a report that its node has not confirmed.
const proposalLead = 10 * time.Minute

// collectProposals lets the nodes propose new values for the next run, as deployed nodes do between
// runs. It first advances the clock to shortly before that run, and returns by how much.
func (f *Fleet) collectProposals(ctx context.Context) (skipped time.Duration, _ error) {
	isShareable := func(c schemas.Column) bool { return c.Shareable }
	rest := min(f.nextRun.Sub(f.Now()), Day)
	if rest < proposalLead || !slices.ContainsFunc(f.table.schema.Columns, isShareable) {
		return 0, nil
	}
	skipped = rest - proposalLead
	f.skip(skipped)
	ctx, cancel := context.WithTimeout(ctx, proposalLead)
	defer cancel()
	var nodes errgroup.Group
	for _, m := range f.Members {
		if !m.offline {
			nodes.Go(func() error { return f.Node(m.Name).SendProposals(ctx) })
		}
	}
	if err := nodes.Wait(); err != nil {
		return skipped, fmt.Errorf("send the nodes' new values: %w", err)
	}
	return skipped, nil
}
