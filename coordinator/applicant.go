package coordinator

import (
	"context"
	"fmt"

	"choir.example/internal/state"
)

// checkApplicant returns an error unless this coordinator reaches the named applicant at the
// address in its join request. A new coordinator counts towards majorities from its approval, so an
// unreachable one could stop all training. Without a join request, there is nothing to check.
func (c *Coordinator) checkApplicant(ctx context.Context, s *state.State, name string) error {
	join, ok := s.Joins[name]
	if !ok {
		return nil
	}
	err := c.wire.Probe(ctx, join.Address, join.Key)
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s cannot reach %s at %s (%v); keep %[2]s running and open that port to "+
		"the coordinators, or correct address in its configuration and start it again with the "+
		"same token; then approve it again", c.cfg.Name, name, join.Address, err)
}
