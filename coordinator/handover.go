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

// Raft keeps a leader for as long as the leader can reach its followers. However, followers must
// also be able to call the leader, to confirm reads and to commit batches. A leader therefore
// transfers leadership if two conditions hold: it receives no calls from a majority of the
// coordinators, and those coordinators report that their calls fail.
//
// A leader that is merely slow is not affected, because calls still arrive. A single broken
// connection does not trigger a transfer either, because the affected followers are not a majority.
const (
	// A follower counts as silent after maxMissedChecks checks without a call from it. The limit
	// allows for a reconnecting follower, which waits up to 4.4 s between two handshakes. The
	// leader counts checks rather than elapsed time, so that it does not mistake a pause of its own
	// process for a network failure.
	maxMissedChecks  = 5
	handoverCooldown = time.Minute // minimum time between two handovers by one coordinator
)

// handover transfers leadership away from a coordinator that the other coordinators cannot call.
type handover struct {
	name, address string // this coordinator's name and address
	log           *slog.Logger
	replica       *cluster.Replica
	peers         *cluster.Peers
	calls         followerCalls
}

// followerCalls tracks which followers can reach this leader. Each follower calls at least every
// few seconds.
type followerCalls struct {
	mu     sync.Mutex     // guards missed
	missed map[string]int // number of checks since each follower's last call
}

func (f *followerCalls) arrived(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.missed, name)
}

// check increments each follower's count of missed checks, and returns the followers that now count
// as silent. It drops the counters of coordinators that are not in the given list.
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

// run transfers leadership whenever a majority cannot call this coordinator.
func (h *handover) run(ctx context.Context) {
	for tries := 0; ctx.Err() == nil; pause.For(ctx, confirmInterval) {
		cutOff := h.cutOffMajority(ctx)
		if len(cutOff) == 0 {
			continue
		}
		next := cutOff[tries%len(cutOff)]
		tries++
		h.log.Warn("transferring leadership because the other coordinators cannot connect to this "+
			"leader; check its firewall and load balancer", "address", h.address, "to", next.Name)
		if err := h.replica.TransferLeadership(ctx, next); err != nil {
			h.log.Warn("cannot transfer leadership", "to", next.Name, "error", err)
			continue
		}
		h.calls.check(nil)
		pause.For(ctx, handoverCooldown)
	}
}

// cutOffMajority returns the followers that cannot call this leader, if there are enough of them to
// elect a new leader on their own. Otherwise it returns nil.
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

// followers returns the other voters if this coordinator is the leader, and nil otherwise.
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
