// Package transport carries a node's calls to the coordinators: polls, uploads, downloads and small
// requests. A node only dials out. All coordinators can do the same, so a call that fails, or whose
// coordinator falls silent, moves to the next one. Transfers resume where they stopped.
//
// All timeouts follow from what the client has measured of the line; node/DESIGN.md lists them. The
// package verifies handshakes by the node's identity. It leaves the meaning of replies to its
// callers.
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

// CallTimeout is the time for a small request on a fast line.
const CallTimeout = 15 * time.Second

// Client talks to the coordinators. It is safe for concurrent use, but only one goroutine may poll.
type Client struct {
	id   *identity.Identity
	log  *slog.Logger
	dial func(ctx context.Context, address string) (net.Conn, error)
	now  func() time.Time

	ignoreSilence bool // see Options
	plainPolls    bool // likewise
	inlined       atomic.Pointer[inlineModel]
	path          netPath
	probes        sync.WaitGroup // they end when their links close
	jitters       atomic.Uint64  // counts the draws of jitter

	reachability  reachability
	OnPollFailure PollFailure // set before the first poll
	// when the last task ended; only for the goroutine that polls, like the next fields
	lastTaskEnd             time.Time
	polled                  string // the last polled address
	reported, conditionSent lastSent
	polls                   route
	tasks                   taskCache
	supportsPipelining      bool // the coordinator of the last task does

	mu        sync.Mutex // guards the fields below
	chain     [][]byte   // the node's certificate
	addresses []string   // in the order of rankAddresses, never empty
	failed    []failure  // recent ones, one for each address, latest last
	links     map[string]*link
}

// Options are the settings and collaborators of a Client.
type Options struct {
	Log  *slog.Logger
	Dial rpc.Dialer
	Now  func() time.Time // the node's time
	// most bytes a second in each direction, over all connections; 0: no limit
	Bandwidth float64
	// never probe a quiet coordinator, because it shares its processor with the node
	IgnoreSilence bool
	// ask for whole tasks without enclosures, because many nodes share the memory and have no line
	PlainPolls bool
}

// New returns a client. It uses the network only at the first call. Close releases it.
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
		panic(err) // it was parsed before
	}
	return leaf
}

// SetCertificate uses a new certificate from now on. It closes the connections made with the old
// one.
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

// disconnectIfSilent closes a connection with an unanswered probe. A router may have forgotten it.
func (c *Client) disconnectIfSilent(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disconnect(func(other string) bool {
		_, _, probing := c.links[other].silence()
		return other == address && probing
	})
}

// disconnect closes some connections. The caller holds c.mu.
func (c *Client) disconnect(which func(address string) bool) {
	for address, l := range c.links {
		if which(address) {
			_ = l.conn.Close() // ends its calls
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

// Close closes all connections, and waits for their probes.
func (c *Client) Close() {
	c.disconnectAll()
	c.probes.Wait()
}
