package coordinator

import (
	"context"
	"time"

	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// How long the leader waits before it asks the voters again which protocol they speak. It asks soon
// after an election, when the others may just be starting, and less often while one of them stays
// old.
const (
	minNegotiationInterval = 50 * time.Millisecond
	maxNegotiationInterval = 5 * time.Second
)

// negotiateProtocol brings into force the newest protocol that all voters speak. It runs while this
// coordinator leads, and returns once this program knows no newer protocol.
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
				c.deps.Log.Info("a newer protocol is in force: all coordinators speak it", "protocol", newest)
				continue
			}
		case wait == maxNegotiationInterval && lastReported != oldest:
			lastReported = oldest
			c.deps.Log.Info("an older protocol stays in force until every coordinator is upgraded",
				"protocol", s.Speaks(), "oldest", oldest)
		}
		pause.For(ctx, wait)
	}
}

// commonProtocol asks all voters which protocol they speak. It returns the newest one that all
// understand, and the name of a voter that speaks no newer one.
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
			return protocol.Oldest, v.Name + ", which does not answer"
		}
		if speaks := protocol.Of(reply.Protocol); speaks < newest {
			newest, oldest = speaks, v.Name
		}
	}
	return newest, oldest
}
