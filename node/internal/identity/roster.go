package identity

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

const rosterFile = "roster"

// ErrNotListed is returned for a coordinator that is not in the node's roster.
var ErrNotListed = errors.New("its key is not in the roster of coordinators")

// Roster stores the node's newest roster. A roster lists the coordinators and is signed by a
// majority of them. The node rejects any coordinator that is not listed, even if it has a
// certificate from the federation's root. Until the node has a roster, it accepts every coordinator
// with a valid certificate. A nil *Roster behaves as if there were no roster yet.
type Roster struct {
	file sealedfile.Mirrored

	SawUnlisted atomic.Bool // set when a coordinator outside the roster is rejected
	// SawNewKey is set when the node rejects a coordinator whose key it has not rejected before.
	// The node then searches for a newer roster without waiting for its backoff.
	SawNewKey atomic.Bool

	mu      sync.Mutex // guards the fields below
	current *audit.Roster
	lost    error // non-nil if the saved roster is lost; see Identity.LostTrust
	// unlisted holds the keys of the coordinators that the node has rejected since the roster last
	// changed. It holds at most MaxAddresses keys.
	unlisted []string
}

func openRoster(dir string, box *seal.Box) (*Roster, error) {
	b := &Roster{file: sealedfile.MirroredIn(dir, rosterFile, box)}
	plain, ok, lost, err := readTrustFile(b.file)
	if err != nil || !ok {
		b.lost = lost
		return b, err
	}
	r, err := audit.DecodeRoster(plain)
	if err != nil {
		return nil, fmt.Errorf("roster %s: %w", b.file.Path(), err)
	}
	b.current = &r
	return b, nil
}

// Version returns the roster's version, or 0 if there is no roster.
func (b *Roster) Version() uint64 {
	r, _ := b.Latest()
	return r.Version
}

// Addresses returns the addresses of the roster's coordinators.
func (b *Roster) Addresses() []string {
	r, _ := b.Latest()
	return AddressesOf(r)
}

// AddressesOf returns the addresses of a roster's coordinators.
func AddressesOf(r audit.Roster) (addresses []string) {
	for _, c := range r.Coordinators {
		addresses = append(addresses, c.Address)
	}
	return addresses
}

// Latest returns the roster; ok is false if there is none.
func (b *Roster) Latest() (r audit.Roster, ok bool) {
	if b == nil {
		return r, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current == nil {
		return r, false
	}
	return *b.current, true
}

// Update replaces the roster with a newer one and reports whether it did. Majorities of both the
// new and the old coordinators must have signed the new roster, so that removed coordinators cannot
// issue a roster on their own.
func (b *Roster) Update(encoded []byte, id *Identity, now time.Time) (bool, error) {
	next, err := audit.DecodeRoster(encoded)
	if err != nil {
		return false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current != nil && next.Version <= b.current.Version {
		return false, nil
	}
	if err := next.Verify(id.Trusted(), now); err != nil {
		return false, id.Clock.ExplainError(err)
	}
	if b.current != nil && !next.SignedByMajorityOf(*b.current) {
		return false, BrokenChain(next.Version, b.current.Version)
	}
	if err := b.save(next); err != nil {
		return false, err
	}
	return true, nil
}

// Advance saves and uses a newer roster that the caller has verified.
func (b *Roster) Advance(next audit.Roster) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.save(next)
}

// Recover saves next as the roster if the node's saved roster is lost, and otherwise does nothing.
// The caller must have checked next against a new join token from the node owner.
func (b *Roster) Recover(next audit.Roster) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lost == nil {
		return nil
	}
	if err := b.file.Write(next.Encode()); err != nil {
		return err
	}
	b.current, b.lost = &next, nil
	sealedfile.RecordRepair(b.file.Dir, rosterFile, "recovered with a new token")
	return nil
}

func (b *Roster) loss() error {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lost
}

// save is like Advance, but b.mu must be held.
func (b *Roster) save(next audit.Roster) error {
	if b.lost != nil {
		return b.lost
	}
	if err := b.file.Write(next.Encode()); err != nil {
		return err
	}
	b.current, b.unlisted = &next, nil
	return nil
}

// Check returns an error if a coordinator is not in the roster.
func (b *Roster) Check(who seal.Identity) error {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current != nil && !b.current.Lists(who.Name, who.Key) {
		b.SawUnlisted.Store(true)
		if key := string(who.Key); len(b.unlisted) < MaxAddresses && !slices.Contains(b.unlisted, key) {
			b.unlisted = append(b.unlisted, key)
			b.SawNewKey.Store(true)
		}
		return fmt.Errorf("coordinator %s: %w", who.Name, ErrNotListed)
	}
	return nil
}

// ErrBrokenChain is returned if no chain of signatures leads from the node's roster to a newer one.
var ErrBrokenChain = errors.New("if the coordinators were replaced, start this node with " +
	"--join-file and a new token; the node keeps its data")

// BrokenChain returns the error for a new roster that was not signed by a majority of the
// coordinators in the node's current roster. The arguments are the versions of the new and the
// current roster. The error wraps ErrBrokenChain.
func BrokenChain(next, held uint64) error {
	return fmt.Errorf("roster %d is not signed by a majority of roster %d; %w", next, held,
		ErrBrokenChain)
}

// MaxAddresses limits the number of coordinators that a node keeps track of. A federation has at
// most seven coordinators.
const MaxAddresses = 16
