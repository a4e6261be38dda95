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
	"choir.example/internal/protocol"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	minBackoff = time.Second // first retry delay; doubles after each failure
	maxBackoff = 30 * time.Minute
	// resendAfter is the delay before the node resends a confirmation that is still missing from
	// the audit log.
	resendAfter          = 20 * time.Second
	inquiryInterval      = time.Hour // minimum interval between requests made by Inquire
	maxConfirmationBatch = 256       // maximum confirmations per request
)

// Handler executes a verified order. It returns the outcome, or "" if it will call Confirm later.
// After an error or a crash, it is called again with the same order.
//
// The secret argument is the order's confidential content, such as the customer's id. It is nil in
// these cases:
//
//   - The order has no secret.
//   - The coordinators report that they have discarded the secret.
//   - The node has already confirmed the order but lost its record of that.
type Handler func(ctx context.Context, o *audit.Order, secret []byte) (outcome string, err error)

// Follower fetches, verifies and executes the orders for a node. Set the exported fields, then call
// Open and Run. It is safe for concurrent use.
type Follower struct {
	Node   string
	Key    ed25519.PrivateKey
	Log    *slog.Logger
	Now    func() time.Time
	Roots  func() seal.Lineage
	Roster func() (r audit.Roster, ok bool)
	// Committed verifies an inclusion proof and returns its audit record. It fails unless a
	// majority of the current coordinators signed the proof's log head.
	Committed func(ctx context.Context, proof []byte) (audit.Record, error)
	// Sync calls the coordinators one at a time until the take callback accepts a reply.
	Sync func(ctx context.Context, req *choirv1.SyncOrdersRequest,
		take func(*choirv1.SyncOrdersReply) error) error
	Handlers map[string]Handler // keyed by action; Run calls them one at a time
	// CaughtUp is called when the node has recovered its lost orders, just before Behind starts to
	// return nil.
	CaughtUp func(context.Context)

	wake chan struct{} // has capacity 1

	mu        sync.Mutex // guards the fields below
	verified  verifiedOrders
	announced *choirv1.OrderNews
	refused   []uint64  // orders in the audit log that this node cannot verify or execute
	inquired  time.Time // when Inquire last triggered a request
	inquire   bool      // call a coordinator next, even if no order was announced
	polled    bool      // at least one poll has succeeded
	behind    bool      // see Behind
}

// Open loads the verified orders that the node has saved in dir.
func (f *Follower) Open(dir string, box *seal.Box) (err error) {
	f.wake = make(chan struct{}, 1)
	f.verified, err = openVerified(dir, box)
	f.behind = f.verified.lost != nil
	return err
}

// Notify records the summary of orders from a poll's reply. The summary is not trusted; it only
// triggers a request for the orders.
func (f *Follower) Notify(summary *choirv1.OrderNews) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.announced, f.polled = summary, true
	if summary != nil || f.behind {
		f.signal()
	}
}

// LastAnnounced returns the number of the last announced order, to be sent with the next poll.
func (f *Follower) LastAnnounced() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.announced.GetLast()
}

// Inquire triggers a request for orders, at most once per inquiryInterval. It is for revoked
// nodes, whose polls fail and which therefore receive no announcements.
func (f *Follower) Inquire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.inquired.IsZero() || time.Since(f.inquired) >= inquiryInterval {
		f.inquired, f.inquire = time.Now(), true
		f.signal()
	}
}

func (f *Follower) signal() {
	select {
	case f.wake <- struct{}{}:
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

// Confirm signs and saves a confirmation of an order, which Run then sends. It replaces an earlier
// confirmation that has a different outcome. gaps has the format of audit.Confirmation.Gaps.
func (f *Follower) Confirm(number uint64, outcome, gaps string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	e := f.verified.find(number)
	if e == nil {
		return fmt.Errorf("confirm order %d: the order is unknown to this node", number)
	}
	e.Gaps = gaps
	f.signOutcome(e, outcome)
	f.signal()
	return f.verified.save()
}

// signOutcome signs a confirmation with the given outcome. It includes e.Gaps, the reasons why an
// erasure may be incomplete, if the coordinators' protocol version supports that field. f.mu must
// be held.
func (f *Follower) signOutcome(e *entry, outcome string) {
	c := &audit.Confirmation{Node: f.Node, Order: e.Number, Outcome: outcome,
		TimeMS: f.Now().UnixMilli()}
	if protocol.ConfirmationGaps.In(f.announced.GetProtocol()) {
		c.Gaps = e.Gaps
	}
	if last := e.Answer; last != nil && last.Outcome == outcome &&
		(c.Gaps == "" || c.Gaps == last.Gaps) {
		return
	} else if last != nil {
		c.TimeMS = max(c.TimeMS, last.TimeMS+1)
	}
	c.Sign(e.Digest, f.Key)
	e.Answer, e.Sent = c, false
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
		_ = pause.For(ctx, wait) // the loop checks ctx
		wait = min(2*wait, maxBackoff)
	}
}

// request returns the next request to send, or nil if there is nothing to send or fetch. The
// boolean result is true if the request resends a confirmation. That happens if a coordinator
// accepted the confirmation but it is still missing from the audit log.
func (f *Follower) request() (req *choirv1.SyncOrdersRequest, repeats bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	req = &choirv1.SyncOrdersRequest{Known: f.known()}
	for _, e := range f.verified.entries {
		if e.Answer != nil && e.Answer.Gaps != e.Gaps { // the coordinators may have been upgraded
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

// known returns the numbers of the orders that the node does not need to fetch again, in ascending
// order. f.mu must be held.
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

// hasUnknownOrder reports whether the summary refers to an order whose number is missing from the
// sorted list (known).
func hasUnknownOrder(known []uint64, summary *choirv1.OrderNews) bool {
	unknown := func(number uint64) bool {
		_, ok := slices.BinarySearch(known, number)
		return !ok
	}
	return summary != nil && (summary.Count > uint64(len(known)) || unknown(summary.Last) ||
		slices.ContainsFunc(summary.Unanswered, unknown))
}

// delivery is an order from the audit log, with its secret if there is one.
type delivery struct {
	*audit.Order
	secret []byte
}

func (d delivery) lacksSecret() bool { return d.secret == nil && d.Secret != [32]byte{} }

// step sends pending confirmations, and executes the orders in the coordinators' reply once it is
// verified.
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
			return nil, fmt.Errorf("a coordinator sent an invalid proof for an order: %w", err)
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
		c, _ := audit.DecodeConfirmation(b) // cannot fail: f.request encoded b
		if e := f.verified.find(c.Order); e.Answer.TimeMS == c.TimeMS {
			e.Sent, e.sentAt = true, time.Now()
		}
	}
	if len(req.Confirmations) == 0 {
		return nil
	}
	return f.verified.save()
}

// execute verifies an order's signer and calls the order's handler. It saves the order first, so
// that a recall takes effect even if a later step fails.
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
	_ = f.verified.save() // if the disk is full, the handler frees space; the next save reports errors
	f.mu.Unlock()
	outcome, err := handle(ctx, d.Order, d.secret)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	before := *e
	e.Taken = true
	if outcome != "" {
		f.signOutcome(e, outcome)
	}
	if err = f.verified.save(); err != nil {
		*e = before // confirm only what is saved durably
	}
	return err
}
