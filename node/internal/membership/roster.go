package membership

import (
	"context"
	"errors"
	"time"

	"choir.example/internal/reasons"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// KnownRoster returns the highest roster version that the node has seen, whether it accepted that
// roster or rejected it. Coordinators only have to send rosters with a higher version.
func (m *Member) KnownRoster() uint64 { return max(m.id.Roster.Version(), m.declinedRoster) }

// Err returns the reason why the node rejected the coordinators' latest roster, or nil if it did
// not. Without that roster, the node cannot verify releases. Err is safe for concurrent use.
func (m *Member) Err() *refusal.Error {
	return m.refusal.Load()
}

// IsStranded reports whether the node may be cut off from its federation. This requires two things:
// the node has rejected the latest roster, and it has met a coordinator that is missing from the
// roster it still uses.
func (m *Member) IsStranded() bool { return m.Err() != nil && m.id.Roster.SawUnlisted.Load() }

// UpdateRoster adopts a newer roster from a poll response. If the roster cannot be verified
// directly, it fetches the chain of intermediate rosters.
func (m *Member) UpdateRoster(ctx context.Context, reply *choirv1.PollReply) {
	m.id.Clock.CheckSkew(reply.TimeMs)
	if len(reply.Roster) == 0 {
		if m.declinedRoster == 0 {
			m.refusal.Store(nil)
		}
		return
	}
	was := m.id.Roster.Version()
	taken, err := m.id.Roster.Update(reply.Roster, m.id, m.deps.Now())
	if taken {
		m.rosterChanged(was)
	}
	if err == nil {
		return
	}
	if m.refusal.Load() == nil {
		m.Discover(ctx, m.client.Addresses())
	}
	if m.id.Roster.Version() == was {
		// Ignore the decoding error. If the roster is malformed, `err` from Roster.Update above
		// already says so.
		offered, _ := audit.DecodeRoster(reply.Roster)
		m.declinedRoster = offered.Version
		m.refuseRoster(err)
	}
}

// catchUpIfDue asks the coordinators for newer rosters and the current time, if the node's roster
// or clock appears to be out of date. Repeated requests are limited by a backoff.
func (m *Member) catchUpIfDue(ctx context.Context) {
	if m.id.Roster.SawNewKey.Swap(false) {
		m.searches = transport.Backoff{}
	}
	var addresses []string
	known := m.client.Addresses()
	if m.id.Roster.SawUnlisted.Load() || m.refusal.Load() != nil || m.id.Clock.IsSuspect() {
		addresses = known
	}
	if len(addresses) > 0 || m.client.HasFailed() {
		addresses = append(addresses, transport.UnknownAddresses(m.discovery.token.Addresses, known)...)
	}
	if len(addresses) > 0 && m.searches.IsDue() {
		m.Discover(ctx, addresses)
	}
}

// Discover requests rosters and the time from the given addresses, and adopts those that it can
// verify.
func (m *Member) Discover(ctx context.Context, addresses []string) {
	was := m.id.Roster.Version()
	// Allow a previously rejected roster to be sent again, because more coordinators may have
	// signed it by now.
	m.declinedRoster = 0
	m.id.Roster.SawUnlisted.Store(false)
	m.id.Roster.SawNewKey.Store(false)
	found := m.discovery.search(ctx, addresses, m.client.Timeout)
	if m.id.Roster.Version() == was {
		m.findRestored(ctx, found.mayBeRestored)
	}
	m.searches.Postpone(time.Second, found.reached)
	m.searches.AddTraffic(found.bytes)
	switch {
	case m.id.Roster.Version() != was:
		m.rosterChanged(was)
	case found.rosterErr != nil:
		m.refuseRoster(found.rosterErr)
	case found.timeErr != nil:
		m.warnOnce("cannot obtain the time from the coordinators", found.timeErr)
	}
	if found.clockMoved {
		m.resetConnections()
	}
}

func (m *Member) rosterChanged(was uint64) {
	if is := m.id.Roster.Version(); was > 0 && audit.RestoreBefore(is) > audit.RestoreBefore(was) {
		m.deps.Log.Warn("the federation was restored; the old coordinators are no longer trusted",
			"roster", is)
	} else {
		m.deps.Log.Info("the coordinators changed", "roster", is)
	}
	m.refusal.Store(nil)
	m.declinedRoster, m.lastWarning = 0, ""
	m.id.Roster.SawUnlisted.Store(false)
	m.client.Prefer(m.id.Roster.Addresses())
	m.resetConnections()
}

// resetConnections closes all connections after the roster or the clock has changed, because their
// certificates were verified against the old values. It also resets the backoff for roster searches
// and certificate renewal, which may have failed because of the old values.
func (m *Member) resetConnections() {
	m.client.Reset()
	m.searches, m.renewal.pace = transport.Backoff{}, transport.Backoff{}
	m.renewal.root = nil
}

func (m *Member) refuseRoster(err error) {
	public := reasons.RosterUnusable
	switch {
	case errors.Is(err, identity.ErrBrokenChain):
		public = reasons.RosterUntrusted
	case errors.Is(err, seal.ErrExpired):
		public = reasons.RosterExpired
	}
	m.refusal.Store(refusal.New("the node rejects the coordinators' roster: "+err.Error(), public))
	m.warnOnce("roster rejected", err)
}

func (m *Member) warnOnce(message string, err error) {
	if m.lastWarning != err.Error() {
		m.lastWarning = err.Error()
		m.deps.Log.Warn(message, "error", err)
	}
}
