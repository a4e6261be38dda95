package coordinator

import (
	"context"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// These constants bound the interval at which the leader polls the other coordinators for their
// protocol versions. The interval is short right after an election, because other coordinators may
// still be starting. It then doubles after each poll. Polling ends once the federation uses the
// current version.
const (
	minNegotiationInterval = 50 * time.Millisecond
	maxNegotiationInterval = 5 * time.Second
)

// negotiateProtocol adopts the newest protocol version that all voters support. It runs while this
// coordinator is the leader, and returns once the federation uses protocol.Current.
func (c *Coordinator) negotiateProtocol(ctx context.Context) {
	lastReported := ""
	for wait := minNegotiationInterval; ctx.Err() == nil; wait = min(2*wait, maxNegotiationInterval) {
		s := c.replica.State()
		if s.Speaks() >= protocol.Current {
			return
		}
		newest, oldest := c.commonProtocol(ctx, s)
		switch {
		case s.Cluster == "":
		case newest > s.Speaks():
			err := c.proposer.ProposeAsLeader(ctx,
				&choirv1.Command{Body: &choirv1.Command_AdoptProtocol{AdoptProtocol: &choirv1.AdoptProtocol{
					Version: newest, Voters: s.RosterVersion(),
				}}})
			if err == nil {
				c.deps.Log.Info("switched to a newer protocol, which all coordinators support",
					"protocol", newest)
				continue
			}
		case wait == maxNegotiationInterval && lastReported != oldest:
			lastReported = oldest
			c.deps.Log.Info("using an older protocol until every coordinator is upgraded",
				"protocol", s.Speaks(), "oldest", oldest)
		}
		pause.For(ctx, wait)
	}
}

// commonProtocol queries all coordinators for their protocol versions. It returns the newest
// version that all of them support, and the name of a coordinator that prevents the use of a newer
// one.
func (c *Coordinator) commonProtocol(
	ctx context.Context, s *state.State,
) (newest uint32, oldest string) {
	newest = protocol.Current
	answers := c.peers.Ask(ctx, s.Coordinators, &choirv1.PresenceRequest{})
	for _, v := range s.Coordinators {
		if v.Name == c.cfg.Name {
			continue
		}
		reply, ok := answers[v.Name]
		if !ok {
			return protocol.Oldest, v.Name + " (not responding)"
		}
		if speaks := protocol.Of(reply.Protocol); speaks < newest {
			newest, oldest = speaks, v.Name
		}
	}
	return newest, oldest
}
