// Package membership keeps a node a member of its federation. It enrols the node, renews its
// certificate, follows changes of the roster and restores, borrows the coordinators' time when the
// machine's clock is wrong, and withdraws the node.
//
// Package identity keeps and verifies what is learnt here.
package membership

import (
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"choir.example/internal/rpc"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/refusal"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
)

// Deps are the node's directory and its way to the world.
type Deps struct {
	Dir  string
	Box  *seal.Box // seals the identity
	Log  *slog.Logger
	Dial rpc.Dialer
	Now  func() time.Time // for Enrol the machine's clock, for Open the identity's
	Rand io.Reader
	// Waiting hears why Enrol tries again, and ends the wait by an error. If it is nil, Enrol waits
	// only for coordinators that are busy.
	Waiting func(why error) error
}

// Member follows the coordinators of an enrolled node. Only Err and Withdraw are safe for
// concurrent use; the other methods belong to the goroutine that polls.
type Member struct {
	id     *identity.Identity
	client *transport.Client
	deps   Deps

	discovery *discovery
	searches  transport.Backoff
	renewal   renewal
	refusal   atomic.Pointer[refusal.Error] // why the node does not follow a roster
	// version of a roster that a poll brought in vain. Polls name it, so that it is not sent again.
	declinedRoster uint64
	lastWarning    string
}

// Open returns the member of an identity whose trust and clock are open.
func Open(id *identity.Identity, c *transport.Client, deps Deps) (*Member, error) {
	d, err := openDiscovery(id, deps)
	if err != nil {
		return nil, err
	}
	return &Member{id: id, client: c, deps: deps, discovery: d}, nil
}
