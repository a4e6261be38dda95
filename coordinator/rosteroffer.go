package coordinator

import (
	"sync"
	"time"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	eagerOffers   = 4                // immediate offers of one roster, in case a reply is lost
	offerInterval = 30 * time.Minute // minimum time between later offers
)

// offerRoster adds the current time to a poll reply, and also the roster if the node has an older
// one. It reports whether it added a roster, in which case the poll should return immediately.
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
	// Older nodes cannot request the roster chain, and they poll again immediately after rejecting
	// a roster. Offers to them are therefore rate-limited.
	switch count, due := c.rosterOffers.next(node, req.Roster, r, now); {
	case !due:
		reply.Releases = nil // the node cannot verify releases with its old roster
	case count%2 == 0 && req.Roster > 0:
		reply.Roster = c.rosterAfter(req.Roster, r)
	default:
		reply.Roster = r.encoded
	}
	return len(reply.Roster) > 0
}

// rosterAfter returns the next roster to offer to a node that holds the given roster version. This
// is the first newer roster that a majority of the coordinators listed in it has signed. It falls
// back to the current roster.
func (c nodesService) rosterAfter(held uint64, present *signedRoster) []byte {
	for _, l := range c.replica.State().RosterChain {
		if r := l.Roster; held < r.Version && r.Version < present.Version && r.SignedByMajorityOf(r) {
			return r.Encode()
		}
	}
	return present.encoded
}

// rosterOffers records the last roster offer to each node that uses an older protocol.
type rosterOffers struct {
	mu     sync.Mutex // guards the fields below
	roster *signedRoster
	byNode map[string]rosterOffer
}

type rosterOffer struct {
	held  uint64 // the node's roster version at the time of the offer
	count int
	at    time.Time
}

// next reports whether another offer is due, and records the offer if so. It also returns the
// number of offers so far.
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
