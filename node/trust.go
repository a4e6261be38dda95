package node

import (
	"context"
	"time"

	choirv1 "choir.example/proto/choir/v1"
)

// trust is what a running node remembers about following the coordinators.
type trust struct {
	rosterWarning  string    // last logged warning about a roster
	restoreChecked time.Time // last check whether the federation was restored
}

// tellRoster says in a poll which roster the node has.
func (n *Node) tellRoster(req *choirv1.PollRequest) { req.Roster = n.id.roster.version() }

// trustTrouble explains why the node cannot verify releases, nil if it can. It is safe for
// concurrent use.
func (n *Node) trustTrouble() *unfitError {
	if n.id.roster.version() == 0 {
		return &unfitError{"the node has no roster of coordinators yet", "it has no roster yet"}
	}
	return nil
}

// updateRoster takes a newer roster and closes all connections, because coordinators may have been
// removed.
func (n *Node) updateRoster(_ context.Context, reply *choirv1.PollReply) {
	roster := reply.Roster
	if len(roster) == 0 {
		return
	}
	taken, err := n.id.roster.take(roster, n.id, n.deps.Now())
	if err != nil && n.rosterWarning != err.Error() { // log it once
		n.rosterWarning = err.Error()
		n.deps.Log.Warn("roster not taken", "error", err)
	}
	if taken {
		n.deps.Log.Info("the coordinators changed", "roster", n.id.roster.version())
		n.client.hangUpAll() // the next calls connect again
	}
}
