package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

// certificates holds this coordinator's two certificates, both signed by the same root. The
// identity certificate authenticates the coordinator, and the issuing certificate lets it sign node
// certificates. A root rotation or a renewal replaces the certificates together, but their private
// keys never change.
type certificates struct {
	root       *x509.Certificate
	credential *seal.Credential
	issuer     *seal.Issuer
	// since is the roster version that introduced these certificates. It is 0 for the certificates
	// that were issued when the coordinator bootstrapped or joined the cluster.
	since   uint64
	expires time.Time // earliest expiry time of the two certificates
}

func newCertificates(
	root *x509.Certificate, credential *seal.Credential, issuer *seal.Issuer, since uint64,
) (*certificates, error) {
	p := &certificates{root: root, credential: credential, issuer: issuer, since: since}
	for _, der := range [][]byte{credential.Chain[0], issuer.Certificate} {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		if p.expires.IsZero() || cert.NotAfter.Before(p.expires) {
			p.expires = cert.NotAfter
		}
	}
	return p, nil
}

// key returns this coordinator's private identity key.
func (p *certificates) key() ed25519.PrivateKey { return p.credential.Key }

// syncIdentity watches the replicated state for changes to this coordinator's certificates or
// address, and installs the new values. It updates the disk first, and then memory.
func (c *Coordinator) syncIdentity(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		s := c.replica.State()
		if err := cmp.Or(c.syncIdentityOnce(s), c.saveAddress(s)); err != nil {
			c.deps.Log.Error("cannot install the new certificates or address; retrying", "error", err)
			pause.For(ctx, epochRetry)
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

func (c *Coordinator) syncIdentityOnce(s *state.State) error {
	v, ok := s.Coordinator(c.cfg.Name)
	was := c.certificates.Load()
	if !ok || len(v.Issuer) == 0 || c.usesAgreedCertificates(s) || !c.isSelf(v) ||
		s.RosterVersion() <= was.since {
		// There are no newer certificates to install. While the Raft log is replayed after a
		// restart, the state may contain older certificates, which must not replace the current
		// ones.
		return nil
	}
	root, err := seal.ParseRoot(s.Root)
	if err != nil {
		return err
	}
	credential := &seal.Credential{Chain: v.Chain, Key: was.key()}
	next, err := newCertificates(root, credential,
		&seal.Issuer{Certificate: v.Issuer, Key: was.issuer.Key},
		s.RosterVersion())
	if err != nil {
		return err
	}
	if c.onDisk {
		err = c.gate.Write(func() error { return next.save(c.cfg.Dir, c.box) })
	}
	if err != nil {
		return err
	}
	c.certificates.Store(next)
	// Close all peer connections, so that they are reopened with the new certificates.
	c.peers.CloseExcept(nil)
	c.deps.Log.Info("this coordinator's certificates were replaced", "root",
		seal.Fingerprint(root.Raw), "expires", next.expires)
	return nil
}

// save writes the certificates to the identity file.
func (p *certificates) save(dir string, box *seal.Box) error {
	return editIdentity(dir, box, func(id *identity) {
		id.Root, id.Chain, id.IssuerCert = p.root.Raw, p.credential.Chain, p.issuer.Certificate
		id.Since = p.since
	})
}

func editIdentity(dir string, box *seal.Box, edit func(*identity)) error {
	id := &identity{}
	path := filepath.Join(dir, identityFile)
	if ok, err := readSealed(path, identityFile, box, id); err != nil || !ok {
		return fmt.Errorf("read %s: %w", path, err)
	}
	edit(id)
	return id.save(dir, box)
}

// usesAgreedCertificates reports whether this coordinator's certificates match those recorded for
// it in the replicated state. If the state records no issuing certificate, only the identity
// certificate chain is compared.
func (c *Coordinator) usesAgreedCertificates(s *state.State) bool {
	v, ok := s.Coordinator(c.cfg.Name)
	own := c.certificates.Load()
	return ok && slices.EqualFunc(v.Chain, own.credential.Chain, bytes.Equal) &&
		(len(v.Issuer) == 0 || bytes.Equal(v.Issuer, own.issuer.Certificate))
}

// isSelf reports whether a roster entry belongs to this coordinator. It compares keys, because
// another coordinator may have reused the name.
func (c *Coordinator) isSelf(v state.Coordinator) bool {
	return certifies(v.Chain, c.certificates.Load().key().Public().(ed25519.PublicKey))
}

// ownChain returns the certificates to attach to a signed response: this coordinator's chain,
// followed by the cross-certificates from past root rotations. The cross-certificates let a
// recipient that trusts only an earlier root verify the chain.
func (c *Coordinator) ownChain() [][]byte {
	return append(slices.Clone(c.certificates.Load().credential.Chain), c.replica.State().Crosses()...)
}
