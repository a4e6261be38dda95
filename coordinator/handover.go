package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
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
	maxMissedChecks  = 5
	handoverCooldown = time.Minute // least time between two such handovers by one coordinator
)

// handover gives up the lead of a coordinator that the others cannot call.
type handover struct {
	name, address string // of this coordinator
	log           *slog.Logger
	replica       *cluster.Replica
	peers         *cluster.Peers
	calls         followerCalls
}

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
		if missed[v.Name] = f.missed[v.Name] + 1; missed[v.Name] > maxMissedChecks {
			silent = append(silent, v)
		}
	}
	f.missed = missed
	return silent
}

// run gives up the lead whenever a majority cannot call this coordinator.
func (h *handover) run(ctx context.Context) {
	for tries := 0; ctx.Err() == nil; pause.For(ctx, confirmInterval) {
		cutOff := h.cutOffMajority(ctx)
		if len(cutOff) == 0 {
			continue
		}
		next := cutOff[tries%len(cutOff)]
		tries++
		h.log.Warn("the others cannot call this leader, so it hands over; "+
			"check its firewall and load balancer", "address", h.address, "to", next.Name)
		if err := h.replica.TransferLeadership(ctx, next); err != nil {
			h.log.Warn("leadership was not handed over", "to", next.Name, "error", err)
			continue
		}
		h.calls.check(nil)
		pause.For(ctx, handoverCooldown)
	}
}

// cutOffMajority returns the followers that cannot call this leader, if they are enough to elect
// another without it.
func (h *handover) cutOffMajority(ctx context.Context) (cutOff []state.Coordinator) {
	followers := h.followers()
	majority := (len(followers)+1)/2 + 1
	silent := h.calls.check(followers)
	if len(silent) < majority {
		return nil
	}
	answers := h.peers.Ask(ctx, silent, &choirv1.PresenceRequest{})
	for _, v := range silent {
		if reasonpb.Trouble(answers[v.Name]).Is(reasons.NoLeader) {
			cutOff = append(cutOff, v)
		}
	}
	if len(cutOff) < majority {
		return nil
	}
	return cutOff
}

// followers returns the other voters while this coordinator leads.
func (h *handover) followers() (out []state.Coordinator) {
	if leader, _ := h.replica.Leader(); leader != h.name {
		return nil
	}
	for _, v := range h.replica.ConfiguredCoordinators() {
		if v.Name != h.name && h.replica.HasVote(v.Name) {
			out = append(out, v)
		}
	}
	return out
}
