// Package transport makes a node's calls to the coordinators: polls, uploads, downloads and small
// requests. New returns a Client. A node only makes outgoing connections. Any coordinator can serve
// any call, so a call that fails, or whose coordinator stops responding, fails over to the next
// coordinator. Transfers resume where they stopped.
//
// All timeouts adapt to the client's measurements of the connection; node/DESIGN.md lists them. The
// package verifies TLS handshakes against the node's identity, and leaves the interpretation of
// responses to its callers.
package transport

import (
	"context"
	"crypto/x509"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/rpc"
	"choir.example/node/internal/identity"
)

// CallTimeout is the timeout for a small request on a fast connection.
const CallTimeout = 15 * time.Second

// Client calls the coordinators. It is safe for concurrent use, but only one goroutine may poll.
type Client struct {
	id   *identity.Identity
	log  *slog.Logger
	dial func(ctx context.Context, address string) (net.Conn, error)
	now  func() time.Time

	ignoreSilence bool // copy of Options.IgnoreSilence
	plainPolls    bool // copy of Options.PlainPolls
	inlined       atomic.Pointer[inlineModel]
	path          netPath
	// probes tracks the goroutines that check whether a coordinator is alive. Closing a connection
	// makes its goroutine exit.
	probes sync.WaitGroup
	// jitters counts the calls to Jitter. The count selects the next pseudo-random value.
	jitters atomic.Uint64

	reachability reachability
	// OnPollFailure holds the callbacks for failed polls. Set it before the first poll.
	OnPollFailure PollFailure
	// lastTaskEnd is when the last task ended. Only the polling goroutine may use the fields in
	// this group.
	lastTaskEnd             time.Time
	polled                  string // address of the coordinator that was polled last
	reported, conditionSent lastSent
	polls                   route
	tasks                   taskCache
	// supportsPipelining is true if the coordinator that sent the last task lets the node poll for
	// the next task while it is still uploading its update.
	supportsPipelining bool

	mu    sync.Mutex // guards the fields below
	chain [][]byte   // the node's certificate chain
	// addresses lists the coordinators in order of preference (see rankAddresses). It is never
	// empty.
	addresses []string
	failed    []failure // failed holds the most recent failed call of each address, oldest first.
	links     map[string]*link
}

// Options holds the settings and dependencies of a Client.
type Options struct {
	Log  *slog.Logger
	Dial rpc.Dialer
	Now  func() time.Time // the node's clock
	// Bandwidth is the limit in bytes per second for each direction, across all connections. 0
	// means no limit.
	Bandwidth float64
	// IgnoreSilence stops the client from checking whether a silent coordinator is still alive. Set
	// it if the coordinator shares its CPU with the node.
	IgnoreSilence bool
	// PlainPolls turns off two optimisations of polls: omitting the parts of a task that the node
	// has cached, and embedding a small model in the reply. Set it if many nodes share one
	// process's memory and there is no real network.
	PlainPolls bool
}

// New returns a client. It does not connect until the first call. Call Close when done.
func New(id *identity.Identity, o Options) *Client {
	c := &Client{
		id: id, log: o.Log, now: o.Now, chain: id.Chain,
		addresses: firstAddresses(id), links: map[string]*link{},
		ignoreSilence: o.IgnoreSilence, plainPolls: o.PlainPolls,
	}
	c.path.limit(o.Bandwidth)
	c.dial = c.path.wrapDialer(o.Dial)
	return c
}

// Certificate returns the node's certificate chain, leaf first.
func (c *Client) Certificate() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.chain
}

// Leaf returns the node's own certificate.
func (c *Client) Leaf() *x509.Certificate {
	leaf, err := x509.ParseCertificate(c.Certificate()[0])
	if err != nil {
		panic(err) // This cannot happen, because the certificate has been parsed successfully before.
	}
	return leaf
}

// SetCertificate replaces the node's certificate chain and closes the connections that were made
// with the old one.
func (c *Client) SetCertificate(chain [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chain = chain
	c.disconnect(func(string) bool { return true })
}

// disconnectAll closes all connections, so that the next calls make new ones.
func (c *Client) disconnectAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect(func(string) bool { return true })
}

// disconnectIfSilent closes the connection to an address if a liveness probe on that connection is
// still unanswered. This usually means that a router has silently dropped the connection.
func (c *Client) disconnectIfSilent(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect(func(other string) bool {
		_, _, probing := c.links[other].silence()
		return other == address && probing
	})
}

// disconnect closes the connections to the addresses for which the predicate is true. c.mu must be
// held.
func (c *Client) disconnect(which func(address string) bool) {
	for address, l := range c.links {
		if which(address) {
			_ = l.conn.Close() // Closing the connection also cancels the calls in progress on it.
			delete(c.links, address)
		}
	}
}

// linkTo returns a connection to an address.
func (c *Client) linkTo(address string) (*link, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect(func(address string) bool { return !c.links[address].isUsable() })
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

// Close closes all connections, and waits for the goroutines that send liveness probes to exit.
func (c *Client) Close() {
	c.disconnectAll()
	c.probes.Wait()
}
