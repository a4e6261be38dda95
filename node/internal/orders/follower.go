package orders

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/pause"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	minBackoff = time.Second // first retry delay; doubles after each failure
	maxBackoff = 30 * time.Minute
	// resendAfter is the delay before the node resends a confirmation that is still missing from
	// the audit log.
	resendAfter = 20 * time.Second
	// inquiryInterval limits how often Follower.Inquire makes the node ask for new orders.
	inquiryInterval      = time.Hour
	maxConfirmationBatch = 256 // maximum confirmations per request
)

// Handler executes a verified erasure or recall order, and returns the outcome to confirm to the
// coordinators. If the work will finish later, the handler returns "" and must call
// Follower.Confirm once the work is done. After an error or a crash, the handler is called again
// with the same order.
//
// `secret` is the order's confidential content, such as the customer's id. It is nil in these
// cases:
//
//   - The order has no confidential content.
//   - The coordinators report that they have discarded that content.
//   - The node has already confirmed the order, but has lost its record of doing so.
type Handler func(ctx context.Context, o *audit.Order, secret []byte) (outcome string, err error)

// Follower fetches, verifies and executes the erasure and recall orders for a node. Set the
// exported fields, then call Open and Run. It is safe for concurrent use.
type Follower struct {
	Node   string
	Key    ed25519.PrivateKey
	Log    *slog.Logger
	Now    func() time.Time
	Roots  func() seal.Lineage
	Roster func() (r audit.Roster, ok bool)
	// Committed verifies a proof that a record is in the audit log, and returns the record. It
	// fails unless a majority of the current coordinators signed the log head in the proof.
	Committed func(ctx context.Context, proof []byte) (audit.Record, error)
	// Sync sends req to one coordinator after another, and passes each reply to the callback
	// `take`. It stops when the callback returns nil.
	Sync func(ctx context.Context, req *choirv1.SyncOrdersRequest,
		take func(*choirv1.SyncOrdersReply) error) error
	// Handlers holds the handler for each kind of order, keyed by audit.Order.Action. Run calls one
	// handler at a time.
	Handlers map[string]Handler
	// CaughtUp is called when the node has fetched all the orders that it had lost. Follower.Behind
	// keeps returning an error until this call is over.
	CaughtUp func(context.Context)

	wake     chan struct{} // wakes Run when there may be new work; capacity 1
	progress chan struct{} // see Progress; capacity 1

	mu        sync.Mutex // guards the fields below
	verified  verifiedOrders
	announced *choirv1.OrderNews
	// refused holds the numbers of the orders that this node rejected, because it cannot verify
	// their signature or has no handler for them.
	refused  []uint64
	inquired time.Time // when Inquire last triggered a request
	// If `inquire` is true, Run asks for orders even though no poll has announced a new one.
	inquire bool
	polled  bool // true once at least one poll has succeeded
	behind  bool // true while lost orders must be fetched again; see Behind
}

// Open loads the verified orders that the node has saved in dir.
func (f *Follower) Open(dir string, box *seal.Box) (err error) {
	f.wake, f.progress = make(chan struct{}, 1), make(chan struct{}, 1)
	f.verified, err = openVerified(dir, box)
	f.behind = f.verified.lost != nil
	return err
}

// Notify passes the Follower a coordinator's summary of the orders for this node, taken from a poll
// reply. The summary is not trusted. It only prompts the Follower to request the orders, which are
// then verified.
func (f *Follower) Notify(summary *choirv1.OrderNews) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.announced, f.polled = summary, true
	if summary != nil || f.behind {
		f.signal()
	}
}

// LastAnnounced returns the number of the latest order according to the coordinators' last summary.
// The node sends this number with its next poll.
func (f *Follower) LastAnnounced() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.announced.GetLast()
}

// Inquire makes the Follower ask the coordinators for new orders, at most once per inquiryInterval.
// A node normally learns of new orders from its polls. A revoked node calls Inquire instead,
// because its polls fail.
func (f *Follower) Inquire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.inquired.IsZero() || time.Since(f.inquired) >= inquiryInterval {
		f.inquired, f.inquire = time.Now(), true
		f.signal()
	}
}

// HasWork reports whether an announced order has yet to be executed, or a confirmation to be sent.
func (f *Follower) HasWork() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.verified.entries {
		if e.Answer != nil && !e.Sent {
			return true
		}
	}
	return hasUnknownOrder(f.known(), f.announced)
}

// Progress tells one receiver that the node has accepted or confirmed an order.
func (f *Follower) Progress() <-chan struct{} { return f.progress }

func (f *Follower) signal() { trySend(f.wake) }

func trySend(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Recalls returns the recall orders that the node has verified, including those that the federation
// lost when it was restored from a backup.
func (f *Follower) Recalls() (all []*audit.Order) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.verified.entries {
		if e.Recall != nil {
			all = append(all, e.Recall)
		}
	}
	return all
}

// Confirm signs and saves a confirmation of an order, which Follower.Run then sends. The new
// confirmation replaces any earlier one that has a different outcome. `gaps` lists the reasons why
// an erasure may be incomplete, in the format of audit.Confirmation.Gaps. `skipped` lists the
// tables that describe no customers.
func (f *Follower) Confirm(number uint64, outcome, gaps string, skipped ...string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	e := f.verified.find(number)
	if e == nil {
		return fmt.Errorf("confirm order %d: the order is unknown to this node", number)
	}
	e.Gaps, e.Skipped = gaps, joinTables(skipped)
	f.signOutcome(e, outcome)
	f.signal()
	return f.verified.save()
}

// signOutcome signs a confirmation with the given outcome. f.mu must be held.
func (f *Follower) signOutcome(e *entry, outcome string) {
	c := &audit.Confirmation{Node: f.Node, Order: e.Number, Outcome: outcome,
		TimeMS: f.Now().UnixMilli(), Gaps: e.Gaps, Skipped: e.Skipped}
	if last := e.Answer; last != nil && last.Outcome == outcome &&
		(c.Gaps == "" || c.Gaps == last.Gaps) {
		return
	} else if last != nil {
		c.TimeMS = max(c.TimeMS, last.TimeMS+1)
	}
	c.Sign(e.Digest, f.Key)
	e.Answer, e.Sent = c, false
	trySend(f.progress)
}

// Run fetches and executes orders, and sends confirmations, until ctx is done.
func (f *Follower) Run(ctx context.Context) {
	for wait := minBackoff; ctx.Err() == nil; {
		f.catchUp(ctx)
		req, repeats := f.request()
		if req == nil {
			select {
			case <-ctx.Done():
			case <-f.wake:
			}
			continue
		}
		err := f.step(ctx, req, repeats)
		if err == nil || ctx.Err() != nil {
			wait = minBackoff
			continue
		}
		if wait == minBackoff {
			f.Log.Warn("failed to process orders; retrying", "error", err)
		}
		_ = pause.For(ctx, wait) // the next iteration handles a cancelled ctx
		wait = min(2*wait, maxBackoff)
	}
}

// request builds the next request for the coordinators, which sends confirmations and fetches new
// orders. It returns nil if there is nothing to send or fetch. The boolean result is true if the
// request resends a confirmation that a coordinator accepted but that is still missing from the
// audit log.
func (f *Follower) request() (req *choirv1.SyncOrdersRequest, repeats bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	req = &choirv1.SyncOrdersRequest{Known: f.known()}
	for _, e := range f.verified.entries {
		// A stored confirmation from before protocol version 4 lacks e.Gaps, so sign it again.
		if e.Answer != nil && e.Answer.Gaps != e.Gaps {
			f.signOutcome(e, e.Answer.Outcome)
		}
		resend := e.Sent && time.Since(e.sentAt) >= resendAfter &&
			slices.Contains(f.announced.GetUnanswered(), e.Number)
		if e.Answer != nil && (!e.Sent || resend) && len(req.Confirmations) < maxConfirmationBatch {
			req.Confirmations, repeats = append(req.Confirmations, e.Answer.Encode()), repeats || resend
		}
	}
	if len(req.Confirmations) == 0 && !f.inquire && !hasUnknownOrder(req.Known, f.announced) {
		return nil, false
	}
	f.inquire = false
	return req, repeats
}

// known returns, in ascending order, the numbers of the erasure and recall orders that the node
// need not fetch again. f.mu must be held.
func (f *Follower) known() []uint64 {
	numbers := slices.Clone(f.refused)
	for _, e := range f.verified.entries {
		if e.Taken {
			numbers = append(numbers, e.Number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// hasUnknownOrder reports whether a coordinator's summary mentions an order that the node does not
// have. `known` lists the numbers of the node's orders, in ascending order.
func hasUnknownOrder(known []uint64, summary *choirv1.OrderNews) bool {
	unknown := func(number uint64) bool {
		_, ok := slices.BinarySearch(known, number)
		return !ok
	}
	return summary != nil && (summary.Count > uint64(len(known)) || unknown(summary.Last) ||
		slices.ContainsFunc(summary.Unanswered, unknown))
}

// delivery is an order received from a coordinator, together with its confidential content (such as
// a customer id) if that was sent.
type delivery struct {
	*audit.Order
	secret []byte
}

func (d delivery) lacksSecret() bool { return d.secret == nil && d.Secret != [32]byte{} }

// step sends one request, which carries the node's pending confirmations. It then verifies and
// executes the new orders in the coordinators' reply.
func (f *Follower) step(ctx context.Context, req *choirv1.SyncOrdersRequest, repeats bool) error {
	var got []delivery
	held := false
	err := f.Sync(ctx, req, func(reply *choirv1.SyncOrdersReply) error {
		read, err := f.read(ctx, req, reply)
		if err != nil {
			return err
		}
		first := !held
		held = true
		if len(read) > 0 {
			got = read
		}
		f.Notify(reply.News)
		switch {
		case repeats && first:
			return errors.New("the confirmation of an order is missing from the audit log; sending the " +
				"confirmation to another coordinator as well")
		case slices.ContainsFunc(read, delivery.lacksSecret):
			return errors.New("an erasure order arrived without its secret (the customer id); another " +
				"coordinator may have the secret")
		}
		return nil
	})
	if !held {
		return err
	}
	errs := []error{f.markSent(req)}
	for _, d := range got {
		if err := f.execute(ctx, d); err != nil {
			errs = append(errs, fmt.Errorf("order %d: %w", d.Number, err))
		}
	}
	return errors.Join(errs...)
}

// read verifies and returns the orders in a reply. Each order must be in a log that a majority of
// the coordinators signed.
func (f *Follower) read(
	ctx context.Context, req *choirv1.SyncOrdersRequest, reply *choirv1.SyncOrdersReply,
) (got []delivery, _ error) {
	if len(reply.Orders) == 0 && hasUnknownOrder(req.Known, reply.News) {
		return nil, errors.New("a coordinator announced an order but did not send it")
	}
	for _, p := range reply.Orders {
		record, err := f.Committed(ctx, p.Proof)
		if err != nil {
			return nil, fmt.Errorf("cannot verify a coordinator's proof for an order: %w", err)
		}
		o, ok := record.(*audit.Order)
		switch {
		case !ok || !o.IsFor(f.Node) || slices.Contains(req.Known, o.Number):
			return nil, errors.New("a coordinator sent an unexpected audit record; expected a new erasure " +
				"or recall order for this node")
		case len(p.Secret) == 0:
			got = append(got, delivery{o, nil})
		case blob.ID(p.Secret) == o.Secret:
			got = append(got, delivery{o, p.Secret})
		default:
			return nil, fmt.Errorf("a coordinator sent a secret (customer id) that does not match order %d",
				o.Number)
		}
		if got[len(got)-1].lacksSecret() && slices.Contains(reply.News.GetUnanswered(), o.Number) {
			return nil, fmt.Errorf("a coordinator is withholding the secret (customer id) of order %d",
				o.Number)
		}
	}
	return got, nil
}

// markSent records that a coordinator has accepted the confirmations in req.
func (f *Follower) markSent(req *choirv1.SyncOrdersRequest) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range req.Confirmations {
		c, _ := audit.DecodeConfirmation(b) // cannot fail, because this node encoded b itself
		if e := f.verified.find(c.Order); e.Answer.TimeMS == c.TimeMS {
			e.Sent, e.sentAt = true, time.Now()
		}
	}
	if len(req.Confirmations) == 0 {
		return nil
	}
	return f.verified.save()
}

// execute verifies an order's signature and calls the handler for that kind of order. It saves the
// order before calling the handler, so that a recalled release stays blocked even if the handler
// fails.
func (f *Follower) execute(ctx context.Context, d delivery) error {
	_, err := d.Verify(f.Roots())
	handle := f.Handlers[d.Action]
	f.mu.Lock()
	if err != nil || handle == nil {
		f.refused = append(f.refused, d.Number)
		f.mu.Unlock()
		f.Log.Warn("order rejected: this node cannot verify or execute it", "order", d.Number,
			"error", err)
		return nil
	}
	if f.hasLostConfirmation(d.Number) {
		d.secret = nil
	}
	e := f.verified.add(d.Order)
	// Ignore an error from this save. If the disk is full, the handler may free some space. The
	// orders are saved again after the handler has run, and an error is reported then.
	_ = f.verified.save()
	f.mu.Unlock()
	outcome, err := handle(ctx, d.Order, d.secret)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	before := *e
	e.Taken = true
	trySend(f.progress)
	if outcome != "" {
		f.signOutcome(e, outcome)
	}
	if err = f.verified.save(); err != nil {
		// Undo the change in memory, so that the node never sends a confirmation that it has not
		// saved.
		*e = before
	}
	return err
}
