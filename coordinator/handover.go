package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/platform/pause"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// A firewall can block connections to the leader while the leader's outgoing connections still
// work. Raft does not replace such a leader. However, followers must be able to call the leader to
// confirm reads and to commit batches. If a majority of the coordinators stop calling the leader
// and report that their calls fail, the leader therefore transfers leadership itself.
//
// A slow leader does not trigger a transfer, because calls still reach it. A single broken
// connection does not trigger one either, because it does not affect a majority.
const (
	// The leader periodically checks whether each follower has called it. After more than
	// maxMissedChecks checks without a call, it suspects that the follower cannot reach it. This
	// limit leaves time for reconnection attempts, which can be up to 4.4 s apart. The limit counts
	// checks rather than seconds, so that a pause of the leader's own process does not look like a
	// network failure.
	maxMissedChecks = 5
	// handoverCooldown is the minimum time between two leadership transfers by the same
	// coordinator.
	handoverCooldown = time.Minute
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
	mu sync.Mutex // guards missed
	// missed counts, for each follower, how many periodic checks have passed since it last called
	// the leader.
	missed map[string]int
}

func (f *followerCalls) arrived(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.missed, name)
}

// check returns the followers that have stopped calling the leader. The leader runs this method
// periodically. A follower is returned if it has made no call for more than maxMissedChecks
// consecutive checks. The method also discards its counts for coordinators that are no longer
// followers.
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

// run makes this coordinator hand over leadership whenever a majority of the coordinators cannot
// connect to it.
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

// cutOffMajority returns the followers that cannot call this leader. It returns nil unless these
// followers form a majority of the cluster and could therefore elect a new leader.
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
