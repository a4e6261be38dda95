// Package membership maintains a node's membership of its federation. Enrol enrols the node. After
// that, a Member renews the node's certificate and keeps its roster up to date, even if the
// federation is restored from a backup. A Member also obtains the time from the coordinators when
// the machine's clock is wrong, and can withdraw the node from the federation.
//
// Package identity verifies and stores the data that this package receives.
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

// Deps holds the node's directory and the other dependencies of Enrol and Open.
type Deps struct {
	Dir  string
	Box  *seal.Box // encrypts the identity files
	Log  *slog.Logger
	Dial rpc.Dialer
	// Now returns the current time. Pass the machine's clock to Enrol, and the node's corrected
	// clock (identity.Clock) to Open.
	Now  func() time.Time
	Rand io.Reader
	// Waiting is called with the reason each time that Enrol is about to retry. If it returns an
	// error, Enrol stops. If Waiting is nil, Enrol retries only when the coordinators are busy.
	Waiting func(why error) error
}

// Member keeps an enrolled node's certificate, roster and clock up to date. Only Err and Withdraw
// are safe for concurrent use; call the other methods only from the polling goroutine.
type Member struct {
	id     *identity.Identity
	client *transport.Client
	deps   Deps

	discovery *discovery
	searches  transport.Backoff
	renewal   renewal
	refusal   atomic.Pointer[refusal.Error] // why the node rejected the latest roster
	// declinedRoster is the version of a roster that the node has rejected. The node reports this
	// version when it polls, so that the coordinators do not send the same roster again.
	declinedRoster uint64
	lastWarning    string
}

// Open returns a Member for the node's identity. The caller must first have called OpenTrust and
// OpenClock on the identity.
func Open(id *identity.Identity, c *transport.Client, deps Deps) (*Member, error) {
	d, err := openDiscovery(id, deps)
	if err != nil {
		return nil, err
	}
	return &Member{id: id, client: c, deps: deps, discovery: d}, nil
}
