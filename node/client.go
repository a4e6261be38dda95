package node

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/pause"
	"choir.example/node/internal/masking"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// callTimeout is the time for a small request on a fast line.
const callTimeout = 15 * time.Second

// client talks to the coordinators. All can do the same, so a failed call moves to the next one.
type client struct {
	id   *identity
	log  *slog.Logger
	dial func(ctx context.Context, address string) (net.Conn, error)
	now  func() time.Time

	ignoreSilence bool // nobody's silence says anything
	line          line
	probes        sync.WaitGroup // they end when their links close
	jitters       atomic.Uint64  // counts the draws of jitter

	// renews the certificate if needed, after a failed poll; nil if the node does not run
	renewIfDue   func(ctx context.Context)
	reachability reachability
	stranded     func() bool // reports that the node refuses the coordinators that answer; may be nil
	revoked      func()      // is told of each failed poll of a revoked node; may be nil
	// when the last task ended; only for the goroutine that polls, like the next three fields
	worked   time.Time
	polled   string // the last polled address
	reported sentReport
	polls    route

	mu        sync.Mutex // guards the fields below
	chain     [][]byte   // the node's certificate
	addresses []string   // in the order of rankAddresses, never empty
	failed    []failure  // recent ones, one for each address, latest last
	links     map[string]*link
}

func newClient(id *identity, deps Deps) *client {
	c := &client{
		id: id, log: deps.Log, now: deps.Now, chain: id.chain,
		addresses: firstAddresses(id), links: map[string]*link{},
		ignoreSilence: deps.Lab != nil,
	}
	c.dial = c.line.over(deps.Dial)
	return c
}

// certificate returns the node's certificate chain, leaf first.
func (c *client) certificate() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.chain
}

// leaf returns the node's own certificate.
func (c *client) leaf() *x509.Certificate {
	leaf, err := x509.ParseCertificate(c.certificate()[0])
	if err != nil {
		panic(err) // it was parsed before
	}
	return leaf
}

// certify uses a new certificate from now on. It closes the connections made with the old one.
func (c *client) certify(chain [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chain = chain
	c.hangUp(func(string) bool { return true })
}

// hangUpAll closes all connections, so that the next calls make new ones.
func (c *client) hangUpAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hangUp(func(string) bool { return true })
}

// hangUpIfSilent closes a connection with an unanswered probe. A router may have forgotten it.
func (c *client) hangUpIfSilent(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hangUp(func(other string) bool {
		_, _, probing := c.links[other].silence()
		return other == address && probing
	})
}

// hangUp closes some connections. The caller holds c.mu.
func (c *client) hangUp(which func(address string) bool) {
	for address, l := range c.links {
		if which(address) {
			_ = l.conn.Close() // ends its calls
			delete(c.links, address)
		}
	}
}

// to returns a connection to an address.
func (c *client) to(address string) (*link, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hangUp(func(address string) bool { return !c.links[address].isUsable() })
	l, ok := c.links[address]
	if !ok {
		var err error
		if l, err = c.connect(address); err != nil {
			return nil, err
		}
		c.links[address] = l
	}
	return l, nil
}

func (c *client) close() {
	c.hangUpAll()
	c.probes.Wait()
}

// eagerTime is how long after a task a node checks that the polled coordinator is alive, because
// the next task may come at any moment. Later it sends nothing and notices a failure less soon.
const eagerTime = 30 * time.Second

// poll asks for work and waits for it. After a failed call, to this coordinator or to all, it does
// not wait for work, so that the answer shows at once whether the coordinator is alive.
func (c *client) poll(
	ctx context.Context, req *choirv1.PollRequest,
) (reply *choirv1.PollReply, err error) {
	wait, report := req.WaitMs, req.Report
	c.polls.failed = func(err error, all bool) {
		if c.renewIfDue != nil {
			c.renewIfDue(ctx)
		}
		if all {
			c.handleNoAnswer(ctx, err)
		}
	}
	err = c.try(ctx, &c.polls, func(ctx context.Context, l *link) (err error) {
		req.WaitMs, req.Report = wait, report
		reply, err = c.pollAt(ctx, l, req)
		return err
	})
	return reply, err
}

// sentReport is the report that a connection has carried last.
type sentReport struct {
	link   *link
	dial   int64
	report *choirv1.NodeReport
}

// pollAt polls one coordinator. It changes the request.
func (c *client) pollAt(
	ctx context.Context, l *link, req *choirv1.PollRequest,
) (reply *choirv1.PollReply, err error) {
	attended, sent := eagerTime-time.Since(c.worked), c.reported
	if c.reachability.isUnreachable() || c.lastCallFailed(l.address) {
		req.WaitMs = 0
	}
	if req.WaitMs == 0 || req.Working != nil {
		attended = always
	}
	if sent.link == l && sent.dial == l.dials.Load() && proto.Equal(sent.report, req.Report) {
		req.Report = nil
	}
	roundTrip, _ := c.line.state()
	c.polled, c.reported, req.RoundTripMs = l.address, sentReport{}, uint32(roundTrip.Milliseconds())
	within := time.Duration(req.WaitMs)*time.Millisecond + callTimeout
	err = l.call(ctx, within, attended, func(ctx context.Context, _ *watchdog) error {
		reply, err = l.Poll(ctx, req)
		return err
	})
	if err != nil {
		return nil, err
	}
	c.reported = sent
	if req.Report != nil {
		c.reported = sentReport{l, l.dials.Load(), req.Report}
	}
	c.line.noteBusy(time.Duration(reply.BusyMs) * time.Millisecond)
	c.reachability.noteAnswer()
	return reply, nil
}

// leastExchangeWait is the shortest time for which a coordinator may hold an exchange. Each new
// call carries the message again.
const leastExchangeWait = 5 * time.Second

// exchange sends the message of a step of a masked round, to any coordinator, until the round is
// over or asks for another step. It watches its coordinator as a poll does.
func (c *client) exchange(
	ctx context.Context, req *choirv1.ExchangeRequest, wait time.Duration,
) (reply *choirv1.ExchangeReply, err error) {
	req.WaitMs = uint64(wait.Milliseconds())
	began, r := time.Now(), &route{}
	ask := func(ctx context.Context, l *link) (err error) {
		attended := max(eagerTime-time.Since(began), c.patience(2*quiet))
		err = l.call(ctx, wait+callTimeout, attended, func(ctx context.Context, _ *watchdog) error {
			reply, err = choirv1.NewMaskingClient(l.conn).Exchange(ctx, req)
			return err
		})
		if status.Code(err) == codes.InvalidArgument {
			return &finalError{err}
		}
		return err
	}
	for {
		asked := time.Now()
		if err := c.try(ctx, r, ask); err != nil {
			return nil, fmt.Errorf("step %s: %w", masking.StepName(req.Step), err)
		}
		c.line.noteBusy(time.Duration(reply.BusyMs) * time.Millisecond)
		if reply.Over || reply.Step != req.Step {
			return reply, nil
		}
		// A coordinator that does not hold the call must not make the node spin.
		if err := pause.For(ctx, 5*firstBackoff-time.Since(asked)); err != nil {
			return nil, err
		}
	}
}

// release asks one coordinator after the other for a release, once each, until take accepts the
// answer.
func (c *client) release(
	ctx context.Context, ref *choirv1.ReleaseRef, head *choirv1.ProveHeadRequest,
	take func(rel *choirv1.Release, address string) error,
) error {
	return c.once(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, callTimeout, always, func(ctx context.Context, _ *watchdog) error {
			rel, err := l.GetRelease(ctx,
				&choirv1.ReleaseRequest{Model: ref.Model, Version: ref.Version, Head: head})
			if err != nil {
				return err
			}
			return take(rel, l.address)
		})
	})
}
