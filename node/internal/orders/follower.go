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
	minBackoff           = time.Second // after a failure; it doubles
	maxBackoff           = 30 * time.Minute
	resendAfter          = 20 * time.Second // an answer that the log still lacks
	inquiryInterval      = time.Hour        // by a node that gets no polls
	maxConfirmationBatch = 256              // confirmations
)

// Handler carries out a verified order. It returns the outcome, or "" if it will call Confirm
// later. After an error or a crash it gets the same order again. secret is nil if the order has
// none, if coordinators say that they have dropped it, or if the node has lost its answer.
type Handler func(ctx context.Context, o *audit.Order, secret []byte) (outcome string, err error)

// Follower fetches a node's orders. Fill in the exported fields, then call Open and Run. It is safe
// for concurrent use.
type Follower struct {
	Node   string
	Key    ed25519.PrivateKey
	Log    *slog.Logger
	Now    func() time.Time
	Roots  func() seal.Lineage
	Roster func() (r audit.Roster, ok bool)
	// Committed returns the record of a proof, if a majority of the present coordinators signed it.
	Committed func(ctx context.Context, proof []byte) (audit.Record, error)
	// Sync calls one coordinator after the other, until take accepts a reply.
	Sync func(ctx context.Context, req *choirv1.SyncOrdersRequest,
		take func(*choirv1.SyncOrdersReply) error) error
	Handlers map[string]Handler // by action; Run calls them one at a time
	// CaughtUp is called when a node that was Behind has its orders again, just before Behind says so.
	CaughtUp func(context.Context)

	wake chan struct{} // buffers one signal

	mu        sync.Mutex // guards the fields below
	verified  verifiedOrders
	announced *choirv1.OrderNews
	refused   []uint64  // orders in the log whose signers this node cannot verify
	inquired  time.Time // of the last call of Inquire that counted
	inquire   bool      // the next step calls a coordinator, whatever the news
	polled    bool      // a poll has brought news, or told that there are none
	behind    bool      // see Behind
}

// Open reads the orders that the node has verified before.
func (f *Follower) Open(dir string, box *seal.Box) (err error) {
	f.wake = make(chan struct{}, 1)
	f.verified, err = openVerified(dir, box)
	f.behind = f.verified.lost != nil
	return err
}

// Notify takes the summary in the reply to a poll. It only prompts the node to ask.
func (f *Follower) Notify(summary *choirv1.OrderNews) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.announced, f.polled = summary, true
	if summary != nil || f.behind {
		f.signal()
	}
}

// LastAnnounced returns the number of the last order in the news, for the next poll.
func (f *Follower) LastAnnounced() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.announced.GetLast()
}

// Inquire makes a node that gets no news ask for orders, at most once in inquiryInterval.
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

// Recalls returns the recalls that the node has verified, also those that a restore of the
// federation has lost.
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

// Confirm signs an answer to an order, saves it and has Run send it. It replaces an earlier answer
// with another outcome. gaps are as in audit.Confirmation.
func (f *Follower) Confirm(number uint64, outcome, gaps string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	e := f.verified.find(number)
	if e == nil {
		return fmt.Errorf("confirm order %d: this node does not know it", number)
	}
	e.Gaps = gaps
	f.signOutcome(e, outcome)
	f.signal()
	return f.verified.save()
}

// signOutcome signs an outcome, with the entry's gaps if the coordinators can read them. f.mu must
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

// Run follows orders until ctx ends.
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
			f.Log.Warn("orders are not done yet; trying again", "error", err)
		}
		_ = pause.For(ctx, wait) // the loop checks ctx
		wait = min(2*wait, maxBackoff)
	}
}

// request returns what to ask now, or nil. repeats says that a coordinator took one of the
// confirmations before, and the log still lacks it.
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

// known returns the orders that the node need not get again, ascending. f.mu must be held.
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

// hasUnknownOrder reports whether summary names an order that is not known.
func hasUnknownOrder(known []uint64, summary *choirv1.OrderNews) bool {
	unknown := func(number uint64) bool {
		_, ok := slices.BinarySearch(known, number)
		return !ok
	}
	return summary != nil && (summary.Count > uint64(len(known)) || unknown(summary.Last) ||
		slices.ContainsFunc(summary.Unanswered, unknown))
}

// delivery is an order of the log.
type delivery struct {
	*audit.Order
	secret []byte
}

func (d delivery) lacksSecret() bool { return d.secret == nil && d.Secret != [32]byte{} }

// step sends confirmations, and obeys the orders in the first reply that holds.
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
			return errors.New("the log lacks a confirmation, so another coordinator gets it too")
		case slices.ContainsFunc(read, delivery.lacksSecret):
			return errors.New("an order came without its secret, which another coordinator may have")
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

// read returns the orders of a reply, if a majority has signed them.
func (f *Follower) read(
	ctx context.Context, req *choirv1.SyncOrdersRequest, reply *choirv1.SyncOrdersReply,
) (got []delivery, _ error) {
	if len(reply.Orders) == 0 && hasUnknownOrder(req.Known, reply.News) {
		return nil, errors.New("a coordinator tells of an order and does not send it")
	}
	for _, p := range reply.Orders {
		record, err := f.Committed(ctx, p.Proof)
		if err != nil {
			return nil, fmt.Errorf("a coordinator did not prove an order: %w", err)
		}
		o, ok := record.(*audit.Order)
		switch {
		case !ok || !o.IsFor(f.Node) || slices.Contains(req.Known, o.Number):
			return nil, errors.New("a coordinator sent a record that is no new order for this node")
		case len(p.Secret) == 0:
			got = append(got, delivery{o, nil})
		case blob.ID(p.Secret) == o.Secret:
			got = append(got, delivery{o, p.Secret})
		default:
			return nil, fmt.Errorf("a coordinator sent another secret than order %d names", o.Number)
		}
		if got[len(got)-1].lacksSecret() && slices.Contains(reply.News.GetUnanswered(), o.Number) {
			return nil, fmt.Errorf("a coordinator holds back the secret of order %d", o.Number)
		}
	}
	return got, nil
}

// markSent records that a coordinator has taken the confirmations of a request.
func (f *Follower) markSent(req *choirv1.SyncOrdersRequest) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range req.Confirmations {
		c, _ := audit.DecodeConfirmation(b) // request has encoded it
		if e := f.verified.find(c.Order); e.Answer.TimeMS == c.TimeMS {
			e.Sent, e.sentAt = true, time.Now()
		}
	}
	if len(req.Confirmations) == 0 {
		return nil
	}
	return f.verified.save()
}

// execute verifies an order's signer and calls its handler. The order is saved before, so that a
// recall holds from then on, whatever fails.
func (f *Follower) execute(ctx context.Context, d delivery) error {
	_, err := d.Verify(f.Roots())
	handle := f.Handlers[d.Action]
	f.mu.Lock()
	if err != nil || handle == nil {
		f.refused = append(f.refused, d.Number)
		f.mu.Unlock()
		f.Log.Warn("order refused: this node cannot verify it or carry it out", "order", d.Number,
			"error", err)
		return nil
	}
	if f.hasLostConfirmation(d.Number) {
		d.secret = nil
	}
	e := f.verified.add(d.Order)
	_ = f.verified.save() // on a full disk the handler makes room; the save below reports the rest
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
		*e = before // the node confirms only what it will remember
	}
	return err
}
