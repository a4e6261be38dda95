package membership

import (
	"context"
	"errors"

	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
)

// If a federation loses all of its coordinators, a new coordinator restores it from a backup. No
// roster signed by the old coordinators lists the new one, so the root signs a restore record
// instead.

// findRestored asks coordinators outside the roster for a restore record signed by the root. This
// is needed for coordinators that use protocol version 2, which have no chain of rosters.
func (m *Member) findRestored(ctx context.Context, addresses []string) {
	ask := func(ctx context.Context, address string) transport.Restoration {
		answer, _ := m.client.RestorationAt(ctx, address, 0) // on error, the response has no record
		return answer
	}
	for answer := range transport.InquireAll(ctx, addresses, ask) {
		if len(answer.Record) == 0 {
			continue
		}
		err := m.id.Roster.Restore(answer.Record, answer.By, m.id, m.deps.Now())
		if later, ok := errors.AsType[*identity.LaterRestoreError](err); ok {
			// Report the conflict to the coordinator, so that the operator sees it.
			_, _ = m.client.RestorationAt(ctx, answer.Address, later.Followed)
		}
		if err != nil {
			m.warnOnce("rejected a restore of the federation", err)
		}
	}
}
