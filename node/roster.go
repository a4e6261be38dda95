package node

import (
	"crypto/x509"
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

// errNotListed says that a coordinator is not in the node's roster.
var errNotListed = errors.New("its key is not in the list of coordinators")

// rosterBook keeps the newest roster, a list of coordinators that a majority of them signed. The
// node refuses all other coordinators, even if the root certified them. Before the first roster it
// accepts every coordinator with a certificate. A nil rosterBook has no roster.
type rosterBook struct {
	file sealedfile.File

	sawUnlisted atomic.Bool // a coordinator outside the roster was refused
	sawNewKey   atomic.Bool // one was refused for the first time

	mu       sync.Mutex // guards the fields below
	current  *audit.Roster
	unlisted []string // keys that were refused since the roster came, at most maxAddresses
}

func openRoster(dir string, box *seal.Box) (*rosterBook, error) {
	b := &rosterBook{file: sealedfile.In(dir, rosterFile, box)}
	plain, ok, err := readReplaceable(b.file)
	if err != nil || !ok {
		return b, err
	}
	r, err := audit.DecodeRoster(plain)
	if err != nil {
		return nil, fmt.Errorf("roster %s: %w", b.file.Path, err)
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
	if err := b.file.Write(next.Encode()); err != nil {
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

var (
	errBrokenChain = errors.New("if the coordinators were replaced, start this node with " +
		"--join-file and a new token; it keeps its data")
	errUnconfirmedRoster = errors.New("most coordinators that the node's token names have not " +
		"confirmed the roster")
)

func brokenChain(next, held uint64) error {
	return fmt.Errorf("roster %d is not signed by a majority of roster %d; %w", next, held,
		errBrokenChain)
}

// chainEnd returns the last roster in a coordinator's chain if signatures lead to it: from the held
// roster, from a later restore, or from a later roster that the owner's token pins. The caller
// checks its certificates. An empty chain ends in version 0.
func chainEnd(held audit.Roster, t testimony, token *seal.Token) (end audit.Roster, err error) {
	trusted, linked := []audit.Roster{held}, true
	if restored := restoredRoster(held, t); restored.Version > held.Version {
		restored.Version-- // so that its own link, which its coordinator signed, follows it
		trusted[0] = restored
	}
	for _, l := range t.reply.Chain {
		if end, err = audit.DecodeRoster(l.Roster); err != nil {
			return end, err
		}
		link := audit.RosterLink{Roster: end, Resignation: l.Resignation}
		linked = end.Version > held.Version && end.PinnedIn(token) || followsAny(link, trusted) ||
			link.Follows(trusted[0])
		if linked {
			trusted = append(trusted, end)
		}
	}
	if linked || held.Version == 0 || end.Version <= held.Version {
		return end, nil
	}
	return end, brokenChain(end.Version, held.Version)
}

// maxSkipped is how many trusted rosters a link may pass over. It bounds the work for a long chain.
const maxSkipped = 8

func followsAny(link audit.RosterLink, trusted []audit.Roster) bool {
	return slices.ContainsFunc(trusted[max(0, len(trusted)-1-maxSkipped):], link.Follows)
}

// restoredRoster returns the roster of the restore that a coordinator names, or one of version 0.
// The root may have been rotated since, but one from before the held roster has no say.
func restoredRoster(held audit.Roster, t testimony) audit.Roster {
	record, _ := audit.Decode(t.reply.Restored) // most replies have none
	restored, ok := record.(*audit.Restored)
	if !ok || held.Version == 0 {
		return audit.Roster{}
	}
	for _, root := range slices.Backward(t.roots.Roots()) {
		if restored.Verify(root) == nil {
			return restored.Roster()
		}
		if hasCertified(root, held) {
			break
		}
	}
	return audit.Roster{}
}

func hasCertified(root *x509.Certificate, r audit.Roster) bool {
	return slices.ContainsFunc(r.Coordinators, func(c audit.Coordinator) bool {
		_, err := seal.VerifyChain(c.Chain, root, issued(c.Chain))
		return err == nil
	})
}
