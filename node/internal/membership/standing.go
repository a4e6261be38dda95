package membership

import (
	"context"
	"errors"
	"time"

	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
)

var (
	// ErrOffline means that a call may succeed once the network or the coordinators are back.
	ErrOffline = errors.New("no coordinator is available; try again later")
	// ErrLapsed means that the coordinators no longer know the node, or that its certificate is too
	// old to renew.
	ErrLapsed = errors.New("the node's membership has expired")
)

// CheckStanding asks the coordinators whether the node is still a member. Its error is ErrOffline
// or ErrLapsed, or wraps seal.ErrRevoked. It is safe for concurrent use.
func (m *Member) CheckStanding(ctx context.Context) error {
	return checkStanding(ctx, m.id.Name, m.client, m.deps.Now)
}

func checkStanding(
	ctx context.Context, name string, c *transport.Client, now func() time.Time,
) error {
	handshakes := c.Handshakes()
	why := c.CheckExclusion(ctx, transport.CallTimeout)
	renewed := identity.Identity{Name: name, Chain: c.Certificate()}
	switch {
	case errors.Is(why, transport.ErrEnrolmentLost):
		return ErrLapsed
	case why != nil:
		return why
	case c.Handshakes() == handshakes:
		return ErrOffline
	case renewed.NeedsReenrolment(now()):
		return ErrLapsed
	}
	return nil
}

// Reconnect clears the backoff of earlier failures, for a device that is back online.
func (m *Member) Reconnect() { m.resetConnections() }
