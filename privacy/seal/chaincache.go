package seal

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"time"
)

// Known caches the identities of verified certificate chains, so that the signatures of a chain are
// checked only once. A cache entry applies only to the roots with which the chain was verified, and
// only while those roots and all certificates in the chain are valid. Otherwise the chain is
// verified again. The zero value is an empty cache, and a nil *Known caches nothing. It is safe for
// concurrent use.
type Known struct {
	mu     sync.Mutex // guards the chains map
	chains map[[32]byte]cachedChain
}

type cachedChain struct {
	Identity
	from, to time.Time
}

// maxCachedChains is the capacity of the cache. A full cache is cleared.
const maxCachedChains = 4096

// PeerIdentity is a cached version of the package-level function [PeerIdentity].
func (k *Known) PeerIdentity(
	cs tls.ConnectionState, roots Lineage, now time.Time,
) (Identity, error) {
	chain := make([][]byte, len(cs.PeerCertificates))
	for i, c := range cs.PeerCertificates {
		chain[i] = c.Raw
	}
	certs := func() ([]*x509.Certificate, error) { return cs.PeerCertificates, nil }
	return k.verify(chain, certs, roots.roots, now,
		func(certs []*x509.Certificate) (Identity, error) { return PeerIdentity(cs, roots, now) })
}

// VerifyChain is a cached version of the package-level function [VerifyChain].
func (k *Known) VerifyChain(
	chain [][]byte, root *x509.Certificate, now time.Time,
) (Identity, error) {
	certs := func() ([]*x509.Certificate, error) { return parseAll(chain) }
	return k.verify(chain, certs, []*x509.Certificate{root}, now,
		func(certs []*x509.Certificate) (Identity, error) { return verifyChain(certs, root, now) })
}

func (k *Known) verify(chain [][]byte, parse func() ([]*x509.Certificate, error),
	roots []*x509.Certificate, now time.Time,
	check func([]*x509.Certificate) (Identity, error)) (Identity, error) {
	if k == nil {
		certs, err := parse()
		if err != nil {
			return Identity{}, err
		}
		return check(certs)
	}
	key := chainKey(chain, roots)
	k.mu.Lock()
	old, ok := k.chains[key]
	k.mu.Unlock()
	if ok && !now.Before(old.from) && !now.After(old.to) {
		return old.Identity, nil
	}
	certs, err := parse()
	if err != nil {
		return Identity{}, err
	}
	id, err := check(certs)
	if err != nil {
		return id, err
	}
	fresh := cachedChain{Identity: id, from: roots[0].NotBefore, to: roots[0].NotAfter}
	for _, c := range append(certs[:len(certs):len(certs)], roots...) {
		if c.NotBefore.After(fresh.from) {
			fresh.from = c.NotBefore
		}
		if c.NotAfter.Before(fresh.to) {
			fresh.to = c.NotAfter
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.chains == nil || len(k.chains) >= maxCachedChains {
		k.chains = map[[32]byte]cachedChain{}
	}
	k.chains[key] = fresh
	return id, nil
}

// chainKey returns the cache key: a digest of a chain and the roots with which it is verified.
func chainKey(chain [][]byte, roots []*x509.Certificate) [32]byte {
	h := sha256.New()
	part := func(b []byte) {
		// Hash each certificate separately, so that all parts of the cache key have the same length
		// and their boundaries are unambiguous.
		sum := sha256.Sum256(b)
		h.Write(sum[:])
	}
	for _, der := range chain {
		part(der)
	}
	part(nil)
	for _, r := range roots {
		part(r.Raw)
	}
	return [32]byte(h.Sum(nil))
}
