package membership

import (
	"context"
	"errors"

	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
)

// If a federation loses all coordinators, a new one restores it from a backup. No roster that the
// old coordinators signed has the new one, so the root signs it instead.

// findRestored asks unlisted coordinators for the root's record of a restore. Those of protocol 2
// have no chain of rosters.
func (m *Member) findRestored(ctx context.Context, addresses []string) {
	ask := func(ctx context.Context, address string) transport.Restoration {
		answer, _ := m.client.RestorationAt(ctx, address, 0) // it then has no record
		return answer
	}
	for answer := range transport.InquireAll(ctx, addresses, ask) {
		if len(answer.Record) == 0 {
			continue
		}
		err := m.id.Roster.Restore(answer.Record, answer.By, m.id, m.deps.Now())
		if later, ok := errors.AsType[*identity.LaterRestoreError](err); ok {
			// tells the coordinator, and so the operator
			_, _ = m.client.RestorationAt(ctx, answer.Address, later.Followed)
		}
		if err != nil {
			m.warnOnce("restored federation refused", err)
		}
	}
}
