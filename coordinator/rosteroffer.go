package coordinator

import (
	"sync"
	"time"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	eagerOffers   = 4                // offers of one roster without a pause; a reply may get lost
	offerInterval = 30 * time.Minute // between later ones
)

// offerRoster adds the time to a reply, and the voter list if the node holds an older one. It
// reports whether that ends the poll.
func (c nodesService) offerRoster(
	node string, req *choirv1.PollRequest, reply *choirv1.PollReply,
) bool {
	r, now := c.roster.Load(), c.deps.Now()
	reply.TimeMs = now.UnixMilli()
	if r == nil || r.Version <= req.Roster {
		return false
	}
	if protocol.RosterChain.In(req.Protocol) {
		reply.Roster = r.encoded
		return true
	}
	// Older nodes cannot ask for the chain, and poll again at once for what they have refused.
	switch count, due := c.rosterOffers.next(node, req.Roster, r, now); {
	case !due:
		reply.Releases = nil // it cannot verify them
	case count%2 == 0 && req.Roster > 0:
		reply.Roster = c.rosterAfter(req.Roster, r)
	default:
		reply.Roster = r.encoded
	}
	return len(reply.Roster) > 0
}

// rosterAfter returns the next roster in the chain that a majority of its coordinators signed.
func (c nodesService) rosterAfter(held uint64, present *signedRoster) []byte {
	for _, l := range c.replica.State().RosterChain {
		if r := l.Roster; held < r.Version && r.Version < present.Version && r.SignedByMajorityOf(r) {
			return r.Encode()
		}
	}
	return present.encoded
}

// rosterOffers remembers the last offer to each node of an older protocol.
type rosterOffers struct {
	mu     sync.Mutex // guards the fields below
	roster *signedRoster
	byNode map[string]rosterOffer
}

type rosterOffer struct {
	held  uint64 // version that the node had
	count int
	at    time.Time
}

// next reports whether another offer is due, and counts it.
func (o *rosterOffers) next(
	node string, held uint64, r *signedRoster, now time.Time,
) (count int, due bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.roster != r {
		o.roster, o.byNode = r, map[string]rosterOffer{}
	}
	last := o.byNode[node]
	if last.held != held {
		last = rosterOffer{}
	}
	if last.count >= eagerOffers && now.Sub(last.at).Abs() < offerInterval {
		return last.count, false
	}
	o.byNode[node] = rosterOffer{held, last.count + 1, now}
	return last.count + 1, true
}
