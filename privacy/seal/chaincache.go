package seal

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"time"
)

// Known caches the identities of certificate chains, so that signatures are checked only once for a
// chain that is presented repeatedly. An entry is valid for the roots that the chain was verified
// with, as long as all its certificates and these roots are valid. Otherwise the chain is verified
// again. The zero value is an empty cache, and a nil one never stores anything. It is safe for
// concurrent use.
type Known struct {
	mu     sync.Mutex // guards chains
	chains map[[32]byte]cachedChain
}

type cachedChain struct {
	Identity
	from, to time.Time
}

// maxCachedChains is the largest number of chains in the cache. Beyond it the cache is cleared.
const maxCachedChains = 4096

// PeerIdentity is PeerIdentity with the cache.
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

// VerifyChain is VerifyChain with the cache.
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

// chainKey is the digest of a chain and the roots it is verified with.
func chainKey(chain [][]byte, roots []*x509.Certificate) [32]byte {
	h := sha256.New()
	part := func(b []byte) {
		sum := sha256.Sum256(b) // equal lengths, so that different lists have different encodings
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
