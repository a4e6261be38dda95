package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"choir.example/node/internal/heads"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// trust is what a running node remembers about following the coordinators. All but refusal belongs
// to the polling goroutine.
type trust struct {
	scout    *scout
	searches inquiryPace
	refusal  atomic.Pointer[unfitError] // why the node does not follow a roster
	// version of a roster that a poll brought in vain. Polls name it, so that it is not sent again.
	declinedRoster uint64
	trustWarning   string // the last one that was logged
}

// openClock makes the node tell the time by its clock, and prepares the scout that sets it.
func (n *Node) openClock() (err error) {
	if n.scout, err = openScout(n.cfg.Dir, n.box, n.id, n.deps); err != nil {
		return err
	}
	n.clock = n.id.clock
	if n.clock.doubted.Load() {
		n.deps.Log.Warn("this machine's clock must be wrong; using a later time", "clock", n.deps.Now(),
			"taken", n.clock.Now())
	}
	n.deps.Now = n.clock.Now
	return nil
}

// tellRoster says in a poll which roster the node needs no more.
func (n *Node) tellRoster(req *choirv1.PollRequest) {
	req.Roster = max(n.id.roster.version(), n.declinedRoster)
}

// trustTrouble explains why the node cannot verify releases, nil if it can. It is safe for
// concurrent use.
func (n *Node) trustTrouble() *unfitError {
	return n.refusal.Load()
}

// isStranded reports whether the node refuses the roster, and has met coordinators outside its own.
func (n *Node) isStranded() bool { return n.trustTrouble() != nil && n.id.roster.sawUnlisted.Load() }

// updateRoster takes a newer roster from the reply to a poll, by way of the chain if necessary.
func (n *Node) updateRoster(ctx context.Context, reply *choirv1.PollReply) {
	n.clock.compare(reply.TimeMs)
	if len(reply.Roster) == 0 {
		if n.declinedRoster == 0 {
			n.refusal.Store(nil)
		}
		return
	}
	was := n.id.roster.version()
	taken, err := n.id.roster.take(reply.Roster, n.id, n.deps.Now())
	if taken {
		n.rosterChanged(was)
	}
	if err == nil {
		return
	}
	if n.refusal.Load() == nil {
		n.search(ctx, n.client.addressesInOrder())
	}
	if n.id.roster.version() == was {
		offered, _ := audit.DecodeRoster(reply.Roster) // err says if it is malformed
		n.declinedRoster = offered.Version
		n.refuseRoster(err)
	}
}

// catchUpIfDue searches for newer rosters and the time if something suggests that the node has lost
// track of them.
func (n *Node) catchUpIfDue(ctx context.Context) {
	if n.id.roster.sawNewKey.Swap(false) {
		n.searches = inquiryPace{}
	}
	var addresses []string
	known := n.client.addressesInOrder()
	if n.id.roster.sawUnlisted.Load() || n.refusal.Load() != nil || n.clock.doubted.Load() {
		addresses = known
	}
	if len(addresses) > 0 || n.client.reachability.hasFailed() {
		addresses = append(addresses, unknownAddresses(n.scout.token.Addresses, known)...)
	}
	if len(addresses) > 0 && n.searches.isDue() {
		n.search(ctx, addresses)
	}
}

// search sends the scout to some addresses, and makes the node use what it found.
func (n *Node) search(ctx context.Context, addresses []string) {
	was := n.id.roster.version()
	n.declinedRoster = 0 // it may have more signatures by now
	n.id.roster.sawUnlisted.Store(false)
	n.id.roster.sawNewKey.Store(false)
	found := n.scout.search(ctx, addresses, n.client.patience)
	if n.id.roster.version() == was {
		n.findRestored(ctx, found.mayBeRestored)
	}
	n.searches.postpone(time.Second, found.reached)
	n.searches.pay(found.bytes)
	switch {
	case n.id.roster.version() != was:
		n.rosterChanged(was)
	case found.rosterErr != nil:
		n.refuseRoster(found.rosterErr)
	case found.timeErr != nil:
		n.warnOnce("time not taken from the coordinators", found.timeErr)
	}
	if found.clockMoved {
		n.startOver()
	}
}

func (n *Node) rosterChanged(was uint64) {
	if is := n.id.roster.version(); was > 0 && audit.RestoreBefore(is) > audit.RestoreBefore(was) {
		n.deps.Log.Warn("the federation was restored: the old coordinators are not trusted any more",
			"roster", is)
	} else {
		n.deps.Log.Info("the coordinators changed", "roster", is)
	}
	n.refusal.Store(nil)
	n.declinedRoster, n.trustWarning = 0, ""
	n.id.roster.sawUnlisted.Store(false)
	n.client.useAddresses(n.id.roster.addresses())
	n.startOver()
}

// startOver closes all connections, which were judged by another roster or time, and ends the
// pauses after calls that may have failed for that reason.
func (n *Node) startOver() {
	n.client.hangUpAll()
	n.client.reachability.askAgain()
	n.searches, n.renewal.pace = inquiryPace{}, inquiryPace{}
	n.renewal.root, n.client.polls.since = nil, time.Time{}
}

func (n *Node) refuseRoster(err error) {
	public := "it cannot take the roster; see its log"
	switch {
	case errors.Is(err, errBrokenChain):
		public = "it refuses the roster and needs a new token"
	case errors.Is(err, seal.ErrExpired):
		public = "by its clock the roster's certificates are not valid"
	}
	n.refusal.Store(&unfitError{"the node refuses the coordinators' roster: " + err.Error(), public})
	n.warnOnce("roster not taken", err)
}

func (n *Node) warnOnce(message string, err error) {
	if n.trustWarning != err.Error() {
		n.trustWarning = err.Error()
		n.deps.Log.Warn(message, "error", err)
	}
}

// openWitness reads the heads of the audit log that the node has seen.
func (n *Node) openWitness() error {
	n.witness = &heads.Witness{Log: n.deps.Log, Now: n.deps.Now, Roots: n.id.roots.lineage,
		Roster: n.id.roster.latest, Ask: n.client.proveHead}
	return n.witness.Open(n.cfg.Dir)
}

// ReadHeads returns the heads of the audit log that the node in a directory has seen. The node may
// run. The error wraps os.ErrNotExist if it has seen none.
func ReadHeads(dir string) (audit.KeptHeads, error) { return heads.Read(dir) }

// witnessed returns the record of a proof, if a majority of the node's roster signed its head and
// that head belongs to the history that the node knows.
func (n *Node) witnessed(ctx context.Context, proof []byte) (audit.Record, error) {
	p, err := audit.DecodeProof(proof)
	if err != nil {
		return nil, err
	}
	roster, ok := n.id.roster.latest()
	if !ok {
		return nil, errors.New("there is no roster yet to verify it")
	}
	now := n.deps.Now()
	if errors.Is(n.client.reachability.check(), errRevoked) {
		if o := provenRecall(p, roster, n.id.roots.lineage(), now); o != nil {
			return o, nil
		}
	}
	record, err := p.Verify(roster, n.id.trusted(), now)
	if err != nil {
		return nil, clockError(err, now)
	}
	_, isOrder := record.(*audit.Order)
	if err := n.witness.Admit(ctx, p.Head, isOrder); err != nil {
		return nil, err
	}
	return record, nil
}

// provenRecall returns the recall in a proof for a revoked node, or nil. Such a node must still
// drop a model, and gets neither consistency proofs nor newer rosters. So an earlier root may have
// certified the keys in its roster.
func provenRecall(
	p audit.Proof, roster audit.Roster, roots seal.Lineage, now time.Time,
) *audit.Order {
	for _, root := range slices.Backward(roots.Roots()) {
		record, _ := p.Verify(roster, root, now) // the caller tells why a proof fails
		if o, ok := record.(*audit.Order); ok && o.Action == audit.OrderRecall {
			return o
		}
	}
	return nil
}

// proveHead asks one coordinator after the other, once each, until take accepts the reply. That is
// nil if a coordinator does not know the call.
func (c *client) proveHead(
	ctx context.Context, req *choirv1.ProveHeadRequest, take func(*choirv1.ProveHeadReply) error,
) error {
	return c.once(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, callTimeout, always, func(ctx context.Context, _ *watchdog) error {
			reply, err := choirv1.NewHeadsClient(l.conn).Prove(ctx, req)
			if err != nil && status.Code(err) != codes.Unimplemented {
				return err
			}
			return take(reply)
		})
	})
}
