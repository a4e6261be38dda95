package coordinator

import (
	"context"
	"crypto/tls"
	"strings"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/pause"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Raft keeps a leader as long as it can call the others. But they must call it, too, to confirm
// reads and to commit batches. So a leader hands over if no calls of a majority arrive, and that
// majority says that it tries in vain. Calls still arrive at a leader that is merely slow, and the
// followers behind one broken line are no majority.
const (
	// A follower is silent after so many checks without its call. Counting checks instead of time
	// keeps a leader whose process was paused from blaming its line. A follower that reconnects
	// pauses for up to 4.4 s between two handshakes.
	silentChecks = 5
	handOverRest = time.Minute // least time between two such handovers by one coordinator
)

// followerCalls notes which followers reach this leader. Each calls at least every few seconds.
type followerCalls struct {
	mu     sync.Mutex     // guards missed
	missed map[string]int // by follower: checks since its last call
}

func (f *followerCalls) arrived(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.missed, name)
}

// check counts one check and returns the silent followers. It forgets all other coordinators.
func (f *followerCalls) check(followers []state.Coordinator) (silent []state.Coordinator) {
	f.mu.Lock()
	defer f.mu.Unlock()
	missed := map[string]int{}
	for _, v := range followers {
		if missed[v.Name] = f.missed[v.Name] + 1; missed[v.Name] > silentChecks {
			silent = append(silent, v)
		}
	}
	f.missed = missed
	return silent
}

// identifyAndNote is identify for the wire. It counts a follower's new gRPC connection as a call:
// the followers of a slow leader reconnect, and may give up before they get to send one.
func (c *Coordinator) identifyAndNote(conn tls.ConnectionState) (seal.Identity, error) {
	id, err := c.identify(conn)
	if err == nil && id.Role == seal.RoleCoordinator && conn.NegotiatedProtocol == cluster.ProtoGRPC {
		c.followerCalls.arrived(id.Name)
	}
	return id, err
}

// handOverIfUnreachable gives up the lead whenever a majority cannot call this coordinator.
func (c *Coordinator) handOverIfUnreachable(ctx context.Context) {
	for tries := 0; ctx.Err() == nil; pause.For(ctx, confirmEvery) {
		cutOff := c.cutOffMajority(ctx)
		if len(cutOff) == 0 {
			continue
		}
		next := cutOff[tries%len(cutOff)]
		tries++
		c.deps.Log.Warn("the others cannot call this leader, so it hands over; "+
			"check its firewall and load balancer", "address", c.cfg.Address, "to", next.Name)
		if err := c.replica.StepDownFor(ctx, next); err != nil {
			c.deps.Log.Warn("leadership was not handed over", "to", next.Name, "error", err)
			continue
		}
		c.followerCalls.check(nil)
		pause.For(ctx, handOverRest)
	}
}

// cutOffMajority returns the followers that cannot call this leader, if they are enough to elect
// another without it.
func (c *Coordinator) cutOffMajority(ctx context.Context) (cutOff []state.Coordinator) {
	followers := c.followers()
	majority := (len(followers)+1)/2 + 1
	silent := c.followerCalls.check(followers)
	if len(silent) < majority {
		return nil
	}
	answers := c.peers.Ask(ctx, silent, &choirv1.PresenceRequest{})
	for _, v := range silent {
		if strings.Contains(answers[v.Name].GetTrouble(), errNoLeader.Error()) {
			cutOff = append(cutOff, v)
		}
	}
	if len(cutOff) < majority {
		return nil
	}
	return cutOff
}

// followers returns the other voters while this coordinator leads.
func (c *Coordinator) followers() (out []state.Coordinator) {
	if leader, _ := c.replica.Leader(); leader != c.cfg.Name {
		return nil
	}
	for _, v := range c.replica.ConfiguredCoordinators() {
		if v.Name != c.cfg.Name && c.replica.HasVote(v.Name) {
			out = append(out, v)
		}
	}
	return out
}
