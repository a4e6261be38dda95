package node

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

const rosterFile = "roster"

// errNotListed says that a coordinator is not in the node's roster.
var errNotListed = errors.New("its key is not in the list of coordinators")

// rosterBook keeps the newest roster, a list of coordinators that a majority of them signed. The
// node refuses all other coordinators, even if the root certified them. Before the first roster it
// accepts every coordinator with a certificate. A nil rosterBook has no roster.
type rosterBook struct {
	path string
	box  *seal.Box

	sawUnlisted atomic.Bool // a coordinator outside the roster was refused
	sawNewKey   atomic.Bool // one was refused for the first time

	mu       sync.Mutex // guards the fields below
	current  *audit.Roster
	unlisted []string // keys that were refused since the roster came, at most maxAddresses
}

func openRoster(dir string, box *seal.Box) (*rosterBook, error) {
	b := &rosterBook{path: filepath.Join(dir, rosterFile), box: box}
	plain, ok, err := readSealed(b.path, box)
	if err != nil || !ok {
		return b, err
	}
	r, err := audit.DecodeRoster(plain)
	if err != nil {
		return nil, fmt.Errorf("roster %s: %w", b.path, err)
	}
	b.current = &r
	return b, nil
}

// version returns the version of the roster, 0 if there is none.
func (b *rosterBook) version() uint64 {
	r, _ := b.latest()
	return r.Version
}

// addresses returns where the roster's coordinators are.
func (b *rosterBook) addresses() []string {
	r, _ := b.latest()
	return addressesOf(r)
}

func addressesOf(r audit.Roster) (addresses []string) {
	for _, c := range r.Coordinators {
		addresses = append(addresses, c.Address)
	}
	return addresses
}

// latest returns the roster; ok is false if there is none.
func (b *rosterBook) latest() (r audit.Roster, ok bool) {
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

// take replaces the roster by a newer one and reports whether it did. A majority of the new
// coordinators must have signed it, and a majority of the old ones, too, so that removed
// coordinators cannot speak for the others.
func (b *rosterBook) take(encoded []byte, id *identity, now time.Time) (bool, error) {
	next, err := audit.DecodeRoster(encoded)
	if err != nil {
		return false, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current != nil && next.Version <= b.current.Version {
		return false, nil
	}
	if err := next.Verify(id.trusted(), now); err != nil {
		return false, id.clock.blame(err)
	}
	if b.current != nil && !next.SignedByMajorityOf(*b.current) {
		return false, brokenChain(next.Version, b.current.Version)
	}
	if err := b.keep(next); err != nil {
		return false, err
	}
	return true, nil
}

// advance saves and uses a newer roster that the caller has verified.
func (b *rosterBook) advance(next audit.Roster) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.keep(next)
}

// keep is advance for a caller that holds b.mu.
func (b *rosterBook) keep(next audit.Roster) error {
	if err := seal.WriteFile(b.path, b.box.Seal([]byte(rosterFile), next.Encode())); err != nil {
		return err
	}
	b.current, b.unlisted = &next, nil
	return nil
}

// check refuses a coordinator that is not in the roster.
func (b *rosterBook) check(who seal.Identity) error {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current != nil && !b.current.Lists(who.Name, who.Key) {
		b.sawUnlisted.Store(true)
		if key := string(who.Key); len(b.unlisted) < maxAddresses && !slices.Contains(b.unlisted, key) {
			b.unlisted = append(b.unlisted, key)
			b.sawNewKey.Store(true)
		}
		return fmt.Errorf("coordinator %s: %w", who.Name, errNotListed)
	}
	return nil
}

// coordinator verifies a certificate chain. It must belong to a coordinator in the roster.
func (id *identity) coordinator(chain [][]byte, now time.Time) (seal.Identity, error) {
	who, err := id.known.VerifyChain(chain, id.trusted(), now)
	if err != nil {
		return who, clockError(err, now)
	}
	if who.Role != seal.RoleCoordinator {
		return who, fmt.Errorf("it is certified for %s %s: %w", who.Role, who.Name, seal.ErrRole)
	}
	return who, id.roster.check(who)
}
