package coordinator

import (
	"sync"
	"time"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// eagerOffers is how many times a new roster is sent without delay to a node with an older
	// protocol. It is sent more than once because a reply may be lost.
	eagerOffers = 4
	// offerInterval is the minimum time between two sends of a roster to a node with an older
	// protocol. It does not apply to the first few sends (see eagerOffers).
	offerInterval = 30 * time.Minute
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
	// This node uses an older protocol and cannot request the roster versions that it missed, so it
	// may reject the newest one. It would then poll again immediately, in an endless loop. To
	// prevent that, limit how often it is sent a roster.
	switch count, due := c.rosterOffers.next(node, req.Roster, r, now); {
	case !due:
		// Do not tell the node about releases. Its roster is still outdated, so it could not verify
		// them.
		reply.Releases = nil
	case count%2 == 0 && req.Roster > 0:
		reply.Roster = c.rosterAfter(req.Roster, r)
	default:
		reply.Roster = r.encoded
	}
	return len(reply.Roster) > 0
}

// rosterAfter returns an intermediate roster for a node that may be too far behind to accept the
// current one. `held` is the version of the node's roster. rosterAfter goes through the later
// rosters in order, and returns the first one that a majority of its own coordinators has signed.
// If there is none, it returns the current roster.
func (c nodesService) rosterAfter(held uint64, present *signedRoster) []byte {
	for _, l := range c.replica.State().RosterChain {
		if r := l.Roster; held < r.Version && r.Version < present.Version && r.SignedByMajorityOf(r) {
			return r.Encode()
		}
	}
	return present.encoded
}

// rosterOffers limits how often a new roster is sent to nodes that use an older protocol. It
// records when and how many times each node was sent the roster.
type rosterOffers struct {
	mu     sync.Mutex // guards the fields below
	roster *signedRoster
	byNode map[string]rosterOffer
}

type rosterOffer struct {
	held  uint64 // roster version that the node had when it was last sent a roster
	count int
	at    time.Time
}

// next reports whether roster r may be sent to the node now. If so, it records the roster as sent.
// It also returns how many times a roster has been sent to the node so far.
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
