package membership

import (
	"context"
	"errors"

	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
)

// If a federation loses all of its coordinators, a new coordinator restores it from a backup. Nodes
// normally accept a new coordinator only in a roster that the old coordinators have signed, which
// is then impossible. Instead, they accept a restore record that is signed with the federation's
// root key.

// findRestored checks whether the federation was restored from a backup. It asks the coordinators
// at the given addresses for a restore record signed with the root key, and accepts a valid record.
func (m *Member) findRestored(ctx context.Context, addresses []string) {
	ask := func(ctx context.Context, address string) transport.Restoration {
		// The error can be ignored. A failed request returns an empty record, which the loop below
		// skips.
		answer, _ := m.client.RestorationAt(ctx, address, 0)
		return answer
	}
	for answer := range transport.InquireAll(ctx, addresses, ask) {
		if len(answer.Record) == 0 {
			continue
		}
		err := m.id.Roster.Restore(answer.Record, answer.By, m.id, m.deps.Now())
		if later, ok := errors.AsType[*identity.LaterRestoreError](err); ok {
			// Restores from backups are numbered. The node has already accepted a different
			// restore, whose number is at least as high as this one's. Send the accepted number to
			// this coordinator, so that the operator sees the conflict.
			_, _ = m.client.RestorationAt(ctx, answer.Address, later.Followed)
		}
		if err != nil {
			m.warnOnce("rejected a restore of the federation", err)
		}
	}
}
