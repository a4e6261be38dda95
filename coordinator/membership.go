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
	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ErrRemoved is what Run returns when the federation has removed this coordinator.
var ErrRemoved = errors.New("this coordinator was removed from the federation; " +
	"to come back it joins again with an empty directory")

const (
	// time in which a removed coordinator may still learn of its removal
	removalGrace      = time.Second
	leavePollInterval = 50 * time.Millisecond
)

// voters are the coordinators in the replicated state. Before any state is applied they are the
// founding ones, or those that were there when this one joined.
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

// admit refuses an identity that is not a member any more. Nodes are checked by the key that they
// enrolled with, coordinators by the voter list, people by revoked certificates.
func (c *Coordinator) admit(id seal.Identity) error {
	s := c.replica.State()
	switch id.Role {
	case seal.RoleNode:
		if s.Retired(id.Root) {
			return fmt.Errorf("node %s: %w", id.Name, errRetired)
		}
		if n, ok := s.Nodes[id.Name]; !ok || n.Revoked || !bytes.Equal(n.Key, id.Key) {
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
			return fmt.Errorf("officer %s: key %x is neither pinned by the genesis nor admitted, or was "+
				"replaced: %w", id.Name, print, seal.ErrRevoked)
		}
		if s.Revoked[seal.Fingerprint(id.Certificate.Raw)] {
			return fmt.Errorf("%s %s: %w", id.Role, id.Name, seal.ErrRevoked)
		}
	}
	return nil
}

// errRetired refuses a certificate by a root that was retired.
var errRetired = fmt.Errorf("its certificate was signed by a root that was retired: %w",
	seal.ErrRevoked)

// admitHandshake is admit for handshakes. A replica that was away may not know newer coordinators,
// and one of them may lead. While it hears of no leader that it knows, it accepts every coordinator
// that the root has certified and that it does not know to be removed. Such a peer may use raft and
// gossip only, from which the replica learns who belongs; every RPC calls admit. A removed
// coordinator is accepted until raft has dropped its vote. A node or officer that cannot be judged
// before the log is replayed is accepted too, so that its call learns why it is refused.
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

// isRemoved reports whether a coordinator was removed and raft has dropped its vote. Until both are
// so the others may need that vote: if one of two is removed, the other commits nothing alone
// before raft knows that it is alone.
func (c *Coordinator) isRemoved(name string, key ed25519.PublicKey) bool {
	s := c.replica.State()
	if !c.removedKeys.has(s, key) {
		return false
	}
	// a new coordinator of that name was admitted only after the vote of the old one was dropped
	_, again := s.Coordinator(name)
	return again || !c.replica.HasServer(name)
}

// removedKeys remembers the keys of removed coordinators. The state holds only the present ones;
// the audit log has them all.
type removedKeys struct {
	mu      sync.Mutex        // guards the fields below
	read    uint64            // records looked at
	known   map[string]string // keys by name
	removed map[string]bool   // keys
}

// has reports whether the log, up to a state, removed the coordinator with this key.
func (f *removedKeys) has(s *state.State, key ed25519.PublicKey) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.known == nil {
		f.known, f.removed = map[string]string{}, map[string]bool{}
	}
	for ; f.read < s.Log.Size(); f.read++ {
		r, err := audit.Decode(s.Log.Record(f.read))
		if err != nil {
			continue // records of a later version do not remove anybody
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

// add notes a coordinator's key. It counts again if it was removed before.
func (f *removedKeys) add(v audit.Coordinator) {
	if key, err := keyOf(v.Chain); err == nil {
		f.known[v.Name] = string(key)
		delete(f.removed, string(key))
	}
}

// keyOf is the public key that a chain certifies.
func keyOf(chain [][]byte) (ed25519.PublicKey, error) {
	if len(chain) == 0 {
		return nil, errors.New("no certificate")
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, err
	}
	key, ok := leaf.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("no Ed25519 key")
	}
	return key, nil
}

// watchMembership closes connections, clients and this coordinator itself when their membership
// ends. It returns when ctx ends, or when this coordinator was removed and raft has dropped its
// vote.
func (c *Coordinator) watchMembership(ctx context.Context) error {
	type version struct {
		roster, voters   uint64
		people, officers int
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
			s.Cluster != ""}); now != seen {
			seen = now
			if c.removedKeys.has(s, c.publicKey()) {
				// time to answer the caller that asked this coordinator to remove itself
				leaving = time.After(removalGrace / 4)
			}
			c.wire.Recheck(func(id seal.Identity) error {
				err := c.admit(id)
				if id.Role == seal.RoleCoordinator || errors.Is(err, errRetired) {
					// a removed peer may hear why; the operator who rotates the root still has a certificate of
					// the old one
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
			// raft's configuration is not part of the state, so it must be checked again and again
			if c.isRemoved(c.cfg.Name, c.publicKey()) {
				return ErrRemoved
			}
			leaving = time.After(leavePollInterval)
		case <-farewell: // by now a removed coordinator has heard of it
			farewell = nil
			c.wire.Recheck(c.admitHandshake)
			c.peers.CloseExcept(c.voters())
			if c.replica.HasUnknownServer(s) {
				farewell = time.After(removalGrace)
			}
		}
	}
}
