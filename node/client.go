package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"choir.example/internal/blob"
	"choir.example/internal/pause"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// for the acknowledgement of a chunk, until the upload moves to another coordinator
	ackTimeout  = 2 * time.Second
	waitTimeout = 10 * time.Second // for the outcome after the last chunk
	callTimeout = 15 * time.Second // for a small request
	// without data of a blob, until it is fetched from another coordinator
	stallTimeout = 5 * time.Second
	fetchTimeout = 2 * time.Minute // for a blob, over all coordinators
	firstBackoff = 50 * time.Millisecond
	lastBackoff  = 2 * time.Second
	maxBlob      = 2 << 30
)

// client talks to the coordinators. All can do the same, so a failed call moves to the next one.
type client struct {
	id   *identity
	log  *slog.Logger
	dial func(ctx context.Context, address string) (net.Conn, error)
	now  func() time.Time

	ignoreSilence bool // nobody's silence says anything

	// renews the certificate if needed, after a failed call; nil if the node does not run
	renewIfDue   func(ctx context.Context)
	reachability reachability
	// when the last task ended; only for the node's goroutine, like the next field
	worked time.Time
	polled string // the last polled address

	mu        sync.Mutex // guards the fields below
	chain     [][]byte   // the node's certificate
	addresses []string   // in the order of rankAddresses, never empty
	failed    []failure  // recent ones, one for each address, latest last
	links     map[string]*link
}

func newClient(id *identity, deps Deps) *client {
	return &client{
		id: id, log: deps.Log, dial: deps.Dial, now: deps.Now, chain: id.chain,
		addresses: firstAddresses(id), links: map[string]*link{},
		ignoreSilence: deps.Lab != nil,
	}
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

func (c *client) close() { c.hangUpAll() }

// try calls f for one coordinator after the other until it succeeds, fails for good, or ctx ends.
// After each round over all coordinators it pauses, longer each time.
func (c *client) try(ctx context.Context, f func(ctx context.Context, l *link) error) error {
	for wait := firstBackoff; ; wait = min(2*wait, lastBackoff) {
		err := c.once(ctx, f)
		if err == nil || ctx.Err() != nil || isFinal(err) {
			return err
		}
		if wait == firstBackoff { // warn once, not as long as the network is down
			c.log.Warn("all coordinators failed; trying again", "error", err)
		}
		if pause.For(ctx, wait) != nil {
			return err
		}
	}
}

// once calls f for each coordinator until it succeeds, fails for good, or ctx ends. It returns the
// last error.
func (c *client) once(ctx context.Context, f func(ctx context.Context, l *link) error) error {
	for tries := 1; ; tries++ {
		address := c.addressesInOrder()[0]
		l, err := c.to(address)
		if err == nil {
			err = f(ctx, l)
		}
		if err == nil {
			c.noteSuccess(address)
		}
		if err == nil || ctx.Err() != nil || isFinal(err) {
			return err
		}
		if status.Code(err) == codes.DeadlineExceeded {
			c.hangUpAll() // the network may have changed, which breaks all connections
		}
		if c.renewIfDue != nil {
			c.renewIfDue(ctx)
		}
		c.log.Debug("call to a coordinator failed", "address", address, "error", err)
		if tries >= c.noteFailure(address) {
			return err
		}
	}
}

// finalError is an error that no other coordinator can avoid.
type finalError struct{ err error }

func (e *finalError) Error() string { return e.err.Error() }
func (e *finalError) Unwrap() error { return e.err }

func isFinal(err error) bool {
	var final *finalError
	return errors.As(err, &final)
}

// eagerTime is how long after a task a node checks that the polled coordinator is alive, because
// the next task may come at any moment. Later it sends nothing and notices a failure less soon.
const eagerTime = 30 * time.Second

// poll asks for work and waits for it. After a failed call, to this coordinator or to all, it does
// not wait for work, so that the answer shows at once whether the coordinator is alive.
func (c *client) poll(
	ctx context.Context, req *choirv1.PollRequest,
) (reply *choirv1.PollReply, err error) {
	patient, failed := req.WaitMs, 0
	err = c.try(ctx, func(ctx context.Context, l *link) (err error) {
		c.polled = l.address
		attended := eagerTime - c.now().Sub(c.worked)
		if req.WaitMs = patient; c.reachability.isUnreachable() || c.lastCallFailed(l.address) {
			req.WaitMs, attended = 0, callTimeout
		}
		within, cancel := context.WithTimeout(ctx, time.Duration(req.WaitMs)*time.Millisecond+callTimeout)
		err = l.callUnlessSilent(within, attended, func(ctx context.Context) error {
			reply, err = l.Poll(ctx, req)
			return err
		})
		cancel()
		if err == nil {
			c.reachability.noteAnswer()
			return nil
		}
		if failed++; failed%len(c.addressesInOrder()) == 0 && ctx.Err() == nil {
			c.handleNoAnswer(ctx, err)
		}
		return err
	})
	return reply, err
}

// release asks one coordinator after the other for a release, once each, until take accepts the
// answer.
func (c *client) release(
	ctx context.Context, ref *choirv1.ReleaseRef,
	take func(rel *choirv1.Release, address string) error,
) error {
	return c.once(ctx, func(ctx context.Context, l *link) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		var rel *choirv1.Release
		err := l.callUnlessSilent(ctx, callTimeout, func(ctx context.Context) (err error) {
			rel, err = l.GetRelease(ctx, &choirv1.ReleaseRequest{Model: ref.Model, Version: ref.Version})
			return err
		})
		if err != nil {
			return err
		}
		return take(rel, l.address)
	})
}

// fetch returns a blob. It verifies the blob's id.
func (c *client) fetch(ctx context.Context, id []byte) (body []byte, err error) {
	if len(id) != 32 {
		return nil, fmt.Errorf("fetch blob: id of %d bytes", len(id))
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	err = c.try(ctx, func(ctx context.Context, l *link) error {
		return l.callUnlessSilent(ctx, fetchTimeout, func(ctx context.Context) (err error) {
			body, err = fetchFrom(ctx, l, id)
			return err
		})
	})
	if err != nil {
		return nil, fmt.Errorf("fetch blob %x: %w", id, err)
	}
	return body, nil
}

// watch returns a context that is cancelled after d, with why as its cause, unless the timer is
// reset.
func watch(
	ctx context.Context, d time.Duration, why string,
) (_ context.Context, timer *time.Timer, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer = time.AfterFunc(d, func() { cancel(status.Error(codes.DeadlineExceeded, why)) })
	return ctx, timer, func() {
		timer.Stop()
		cancel(nil)
	}
}

// causeOf returns the cause if a call under watch was cancelled, else err.
func causeOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

func fetchFrom(ctx context.Context, n choirv1.NodesClient, id []byte) ([]byte, error) {
	ctx, timer, stop := watch(ctx, stallTimeout, "the coordinator stopped sending")
	defer stop()
	stream, err := n.GetBlob(ctx, &choirv1.BlobRequest{Id: id})
	if err != nil {
		return nil, causeOf(ctx, err)
	}
	var body []byte
	var total uint64
	for first := true; first || uint64(len(body)) < total; first = false {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("stream ended after %d of %d bytes", len(body), total)
		}
		if err != nil {
			return nil, causeOf(ctx, err)
		}
		if first {
			if total = m.Total; total > maxBlob {
				return nil, fmt.Errorf("blob of %d bytes is too large", total)
			}
			body = make([]byte, 0, min(total, large))
		}
		if len(m.Data) == 0 || uint64(len(body)+len(m.Data)) > total {
			return nil, fmt.Errorf("chunk of %d bytes after %d of %d", len(m.Data), len(body), total)
		}
		freeIfLarge(len(body)%large + len(m.Data)) // the chunks so far
		if len(body)+len(m.Data) > cap(body) {     // so much has come that the size is believed
			body = append(make([]byte, 0, total), body...)
		}
		body = append(body, m.Data...)
		timer.Reset(stallTimeout)
	}
	freeIfLarge(len(body))
	if got := blob.ID(body); string(got[:]) != string(id) {
		return nil, fmt.Errorf("the coordinator sent another blob than requested")
	}
	return body, nil
}

// upload sends a sealed update to one coordinator and returns the outcome. It gives up if the
// coordinator stops acknowledging data, or falls silent before it knows the outcome.
func upload(
	ctx context.Context, l *link, h *choirv1.UploadHeader, envelope []byte,
) (*choirv1.Outcome, error) {
	ctx, silent := context.WithCancelCause(ctx)
	defer silent(nil)
	ctx, timer, stop := watch(ctx, ackTimeout, "the coordinator does not acknowledge the update")
	h.Size = uint64(len(envelope))
	stream, err := l.Upload(ctx)
	if err != nil {
		defer stop()
		return nil, fmt.Errorf("upload: %w", causeOf(ctx, err))
	}
	sent := make(chan struct{})
	defer func() {
		stop() // ends send
		<-sent
	}()
	go func() {
		defer close(sent)
		send(stream, h, envelope)
	}()
	var acknowledged uint64
	for {
		m, err := stream.Recv()
		if err != nil {
			return nil, fmt.Errorf("upload: %w", causeOf(ctx, err))
		}
		if out := m.GetOutcome(); out != nil {
			return out, nil
		}
		if m.GetAcknowledged() <= acknowledged {
			continue
		}
		acknowledged = m.GetAcknowledged()
		if acknowledged > h.Size {
			return nil, fmt.Errorf("upload: %d of %d bytes acknowledged", acknowledged, h.Size)
		}
		if acknowledged == h.Size {
			timer.Reset(waitTimeout)
			defer l.watchSilence(ctx, waitTimeout, silent)()
		} else {
			timer.Reset(ackTimeout)
		}
	}
}

// send sends header and chunks. Errors appear when the stream is read.
func send(stream choirv1.Nodes_UploadClient, h *choirv1.UploadHeader, envelope []byte) {
	if stream.Send(&choirv1.UploadRequest{Body: &choirv1.UploadRequest_Header{Header: h}}) != nil {
		return
	}
	for chunk := range slices.Chunk(envelope, rpc.ChunkBytes) {
		if stream.Send(&choirv1.UploadRequest{Body: &choirv1.UploadRequest_Chunk{Chunk: chunk}}) != nil {
			return
		}
	}
	_ = stream.CloseSend() // the outcome shows errors
}

// patience returns the timeout of a call that may take base on a fast line.
func (c *client) patience(base time.Duration) time.Duration { return base }
