package coordinator

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ErrRemoved is returned by Run when this coordinator has been removed from the federation.
var ErrRemoved = errors.New("this coordinator was removed from the federation; to add it back, " +
	"join again with an empty directory")

const (
	// removalGrace is how long a removed coordinator stays connected, so that it can receive the
	// log entry that removes it.
	removalGrace      = time.Second
	leavePollInterval = 50 * time.Millisecond
)

// voters returns the coordinators that are listed in the replicated state. The state is empty until
// the first log entries have been applied. In the meantime, voters returns the initial list that
// this coordinator received when it was set up.
func (c *Coordinator) voters() []cluster.Voter {
	s := c.replica.State()
	if s.Cluster == "" {
		return c.cfg.Voters
	}
	out := make([]cluster.Voter, len(s.Coordinators))
	for i, v := range s.Coordinators {
		out[i] = cluster.Voter{Name: v.Name, Address: v.Address, Chain: v.Chain}
	}
	return out
}

// admit returns an error if an identity is no longer a member of the federation. It checks nodes
// against their enrolled keys, coordinators against the roster, and users against the list of
// revoked certificates.
func (c *Coordinator) admit(id seal.Identity) error {
	s := c.replica.State()
	switch id.Role {
	case seal.RoleNode:
		if s.Retired(id.Root) {
			return fmt.Errorf("node %s: %w", id.Name, errRetired)
		}
		if n := s.Member(id.Name); n.Key == nil || n.Revoked || !bytes.Equal(n.Key, id.Key) {
			return fmt.Errorf("node %s: %w", id.Name, seal.ErrRevoked)
		}
	case seal.RoleCoordinator:
		if !slices.ContainsFunc(c.voters(),
			func(v cluster.Voter) bool { return certifies(v.Chain, id.Key) }) {
			return fmt.Errorf("coordinator %s is not a voter: %w", id.Name, seal.ErrRevoked)
		}
	default:
		if s.Retired(id.Root) {
			return fmt.Errorf("%s %s: %w", id.Role, id.Name, errRetired)
		}
		if print := seal.KeyFingerprint(id.Key); id.Role == seal.RoleOfficer &&
			!s.CountsOfficer(print[:]) {
			return fmt.Errorf("officer %s: key %x was replaced, or was never registered as an "+
				"officer's key: %w", id.Name, print, seal.ErrRevoked)
		}
		if s.Revoked[seal.Fingerprint(id.Certificate.Raw)] {
			return fmt.Errorf("%s %s: %w", id.Role, id.Name, seal.ErrRevoked)
		}
	}
	return nil
}

// errRetired is the error for a certificate that was signed by a retired root key.
var errRetired = fmt.Errorf("the certificate was signed by a retired root key: %w",
	seal.ErrRevoked)

// admitHandshake decides whether to accept a TLS connection. It accepts every caller that
// Coordinator.admit accepts. It also accepts these callers:
//
//   - An unknown coordinator whose certificate was signed by the root key, if no known coordinator
//     is the leader. The caller may have joined and become leader while this coordinator was
//     offline, in which case this coordinator needs the connection to catch up. Every RPC is
//     checked separately, so the caller can use only Raft and gossip.
//   - A removed coordinator that is still in the Raft configuration.
//   - A node or officer whose membership cannot be checked yet, because the log is still being
//     replayed. Accepting the connection lets the caller's RPC return an error that explains this.
func (c *Coordinator) admitHandshake(id seal.Identity) error {
	if c.mayBeUnapplied(id) && status.Code(c.admitReplayed(context.Background(), id)) == codes.Unavailable {
		return nil
	}
	err := c.admit(id)
	if err == nil || id.Role != seal.RoleCoordinator {
		return err
	}
	s := c.replica.State()
	if c.removedKeys.has(s, id.Key) {
		if c.isRemoved(id.Name, id.Key) {
			return err
		}
		return nil
	}
	leader, _ := c.replica.Leader()
	if leader != "" && slices.ContainsFunc(c.voters(),
		func(v cluster.Voter) bool { return v.Name == leader }) {
		return err
	}
	if s.Retired(id.Root) {
		return err
	}
	return nil
}

// isRemoved reports whether a coordinator's removal is complete. A removal has two steps: the
// coordinator is first removed from the replicated state, and then from the Raft configuration.
// Between these steps, the other coordinators may still need its vote. For example, if one of two
// coordinators is removed, the remaining one cannot commit on its own until the second step is
// done.
func (c *Coordinator) isRemoved(name string, key ed25519.PublicKey) bool {
	s := c.replica.State()
	if !c.removedKeys.has(s, key) {
		return false
	}
	// If a new coordinator has joined under the same name, the name is in the Raft configuration
	// again. The removal is still complete, because the old coordinator had to leave the
	// configuration before the new one could join.
	_, again := s.Coordinator(name)
	return again || !c.replica.HasServer(name)
}

// removedKeys caches the keys of removed coordinators. It reads them from the audit log, because
// the state lists only the current coordinators.
type removedKeys struct {
	mu      sync.Mutex        // guards the fields below
	read    uint64            // number of audit records read so far
	known   map[string]string // public key of each coordinator, by name
	removed map[string]bool   // set of removed public keys
}

// has reports whether the coordinator with this public key has been removed, according to the audit
// log in s.
func (f *removedKeys) has(s *state.State, key ed25519.PublicKey) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.known == nil {
		f.known, f.removed = map[string]string{}, map[string]bool{}
	}
	for ; f.read < s.Log.Size(); f.read++ {
		r, err := audit.Decode(s.Log.Record(f.read))
		if err != nil {
			// Skip a record that this version of choir cannot decode. This is safe, because record
			// types from newer versions never remove a coordinator.
			continue
		}
		switch r := r.(type) {
		case *audit.Genesis:
			for _, v := range r.Coordinators {
				f.add(v)
			}
		case *audit.CoordinatorApproved:
			f.add(r.Coordinator)
		case *audit.CoordinatorRemoved:
			f.removed[f.known[r.Name]] = true
		case *audit.Restored:
			for _, key := range f.known {
				f.removed[key] = true
			}
			f.add(r.Coordinator)
		}
	}
	return f.removed[string(key)]
}

// add records a coordinator's public key. A removed coordinator may join again with the same key,
// so add also deletes the key from f.removed.
func (f *removedKeys) add(v audit.Coordinator) {
	if key, err := keyOf(v.Chain); err == nil {
		f.known[v.Name] = string(key)
		delete(f.removed, string(key))
	}
}

// keyOf returns the public key of the leaf certificate in a chain.
func keyOf(chain [][]byte) (ed25519.PublicKey, error) {
	if len(chain) == 0 {
		return nil, errors.New("the certificate chain is empty")
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, err
	}
	key, ok := leaf.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("the certificate does not contain an Ed25519 key")
	}
	return key, nil
}

// watchMembership closes the connections of callers and peers that are no longer members of the
// federation. It returns nil when ctx is cancelled. It returns ErrRemoved when this coordinator has
// been removed from both the federation and the Raft configuration.
func (c *Coordinator) watchMembership(ctx context.Context) error {
	type version struct {
		roster, voters   uint64
		people, officers int
		devices          int
		founded          bool
	}
	var seen version
	var farewell, leaving <-chan time.Time
	removalSeen := make(chan struct{})
	c.tasks.Spawn(func(ctx context.Context) {
		if c.awaitRemoval(ctx) {
			close(removalSeen)
		}
	})
	for {
		changed := c.replica.Changed()
		s := c.replica.State()
		if now := (version{s.Roster, s.Voters, len(s.Revoked), len(s.Officers),
			s.RevokedDevices.Len(), s.Cluster != ""}); now != seen {
			seen = now
			if c.removedKeys.has(s, c.publicKey()) {
				// This coordinator has been removed. Wait briefly before shutting down, so that it
				// can still respond to the call that requested the removal.
				leaving = time.After(removalGrace / 4)
			}
			c.wire.Recheck(func(id seal.Identity) error {
				err := c.admit(id)
				if id.Role == seal.RoleCoordinator || errors.Is(err, errRetired) {
					// Keep this connection open for now, and check it again after removalGrace.
					// This gives a removed coordinator time to receive the log entry that removes
					// it. It also lets an operator who has just retired the root key receive the
					// response, even though the operator's certificate is no longer valid.
					return nil
				}
				return err
			})
			farewell = time.After(removalGrace)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-removalSeen:
			return ErrRemoved
		case <-leaving:
			// Shut down once this coordinator has also left the Raft configuration. Changes to that
			// configuration trigger no notification, so check it periodically.
			if c.isRemoved(c.cfg.Name, c.publicKey()) {
				return ErrRemoved
			}
			leaving = time.After(leavePollInterval)
		// The grace period after a membership change is over, so any removed coordinator has had
		// time to learn of its removal. Close its connections now.
		case <-farewell:
			farewell = nil
			c.wire.Recheck(c.admitHandshake)
			c.peers.CloseExcept(c.voters())
			if c.replica.HasUnknownServer(s) {
				farewell = time.After(removalGrace)
			}
		}
	}
}
