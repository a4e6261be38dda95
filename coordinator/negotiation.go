package coordinator

import (
	"context"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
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

// negotiateProtocol adopts newer protocol versions as the voters allow; see adoptable. It runs
// while this coordinator is the leader, and returns once the federation uses protocol.Current.
func (c *Coordinator) negotiateProtocol(ctx context.Context) {
	lastReported := ""
	for wait := minNegotiationInterval; ctx.Err() == nil; wait = min(2*wait, maxNegotiationInterval) {
		s := c.replica.State()
		if s.Speaks() >= protocol.Current {
			return
		}
		answers := c.peers.Ask(ctx, s.Coordinators, &choirv1.PresenceRequest{})
		answers[c.cfg.Name] = c.selfStatus(s)
		newest, oldest := adoptable(s, answers)
		switch {
		case s.Cluster == "":
		case newest > s.Speaks():
			err := c.proposer.ProposeAsLeader(ctx,
				&choirv1.Command{Body: &choirv1.Command_AdoptProtocol{AdoptProtocol: &choirv1.AdoptProtocol{
					Version: newest, Voters: s.RosterVersion(),
				}}})
			if err == nil {
				c.deps.Log.Info("switched to a newer protocol", "protocol", newest)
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

// adoptable returns the newest protocol version that the federation may adopt, given the answers of
// the voters that respond. It also names a voter that prevents a newer version.
//
// A version above the floor needs every voter, so that a rolling upgrade locks nobody out. The
// floor needs only a majority, because the federation cannot train without it and one lost voter
// must not stop it permanently. The result is 0 while a responding voter is below the floor.
func adoptable(
	s *state.State, answers map[string]*choirv1.PresenceReply,
) (newest uint32, oldest string) {
	newest = protocol.Current
	responding := 0
	for _, v := range s.Coordinators {
		speaks := uint32(protocol.Floor)
		name := v.Name + " (not responding)"
		if reply, ok := answers[v.Name]; ok {
			responding++
			speaks = protocol.Of(reply.Protocol)
			name = v.Name
		}
		if speaks < newest {
			newest = speaks
			oldest = name
		}
	}
	if newest < protocol.Floor || responding < s.Majority() {
		return 0, oldest
	}
	return newest, oldest
}
