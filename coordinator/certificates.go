package coordinator

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/pause"
	"choir.example/privacy/seal"
)

// certificates are what this coordinator shows to others: certificates, by one root, for the two
// keys that it keeps for life. Rotating the root or renewing replaces all of them together.
type certificates struct {
	root       *x509.Certificate
	credential *seal.Credential
	issuer     *seal.Issuer
	// version of the voter list that brought them; 0 for those of the founding or of joining
	since   uint64
	expires time.Time // when the first of them ends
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

// key is the identity's private key.
func (p *certificates) key() ed25519.PrivateKey { return p.credential.Key }

// takeOver installs the certificates that the federation has agreed on for this coordinator
// whenever they differ from its own: first on disk, then in memory.
func (c *Coordinator) takeOver(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.replica.Changed()
		if err := c.takeOverOnce(c.replica.State()); err != nil {
			c.deps.Log.Error("new certificates not installed; trying again", "error", err)
			pause.For(ctx, epochAgain)
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

func (c *Coordinator) takeOverOnce(s *state.State) error {
	v, ok := s.Coordinator(c.cfg.Name)
	was := c.certificates.Load()
	if !ok || len(v.Issuer) == 0 || c.shows(s) || !c.itself(v) || s.RosterVersion() <= was.since {
		return nil // a log that is replayed also holds older certificates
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
	c.peers.CloseExcept(nil) // calls to peers use the new ones
	c.deps.Log.Info("this coordinator's certificates were replaced", "root",
		seal.Fingerprint(root.Raw), "expires", next.expires)
	return nil
}

// save writes the certificates into the identity's file.
func (p *certificates) save(dir string, box *seal.Box) error {
	id := &identity{}
	path := filepath.Join(dir, identityFile)
	if ok, err := readSealed(path, identityFile, box, id); err != nil || !ok {
		return fmt.Errorf("read %s: %w", path, err)
	}
	id.Root, id.Chain, id.IssuerCert, id.Since = p.root.Raw, p.credential.Chain, p.issuer.Certificate,
		p.since
	return id.save(dir, box)
}

// shows reports whether this coordinator uses the certificates that the state holds for it. It is
// true if the state holds none.
func (c *Coordinator) shows(s *state.State) bool {
	v, ok := s.Coordinator(c.cfg.Name)
	own := c.certificates.Load()
	return ok && slices.EqualFunc(v.Chain, own.credential.Chain, bytes.Equal) &&
		(len(v.Issuer) == 0 || bytes.Equal(v.Issuer, own.issuer.Certificate))
}

// itself reports whether an entry of the voter list is this coordinator. Another one may have its
// name by now.
func (c *Coordinator) itself(v state.Coordinator) bool {
	return certifies(v.Chain, c.certificates.Load().key().Public().(ed25519.PublicKey))
}

// shown is this coordinator's certificate chain, as answers carry it.
func (c *Coordinator) shown() [][]byte {
	return append(slices.Clone(c.certificates.Load().credential.Chain), c.replica.State().Crosses()...)
}

// trust is a lineage of roots, with the state that it was read from.
type trust struct {
	present []byte // certificate in the state
	own     *x509.Certificate
	roots   seal.Lineage
}

// roots are the roots by which this coordinator judges certificates. They come from the state.
// Until the state knows the root that certified this coordinator, that root alone counts.
func (c *Coordinator) roots() seal.Lineage {
	s, own := c.replica.State(), c.certificates.Load().root
	if t := c.believed.Load(); t != nil && bytes.Equal(t.present, s.Root) && t.own == own {
		return t.roots
	}
	t := &trust{present: s.Root, own: own, roots: seal.LineageFrom(own)}
	if roots, err := lineageOf(s); err == nil {
		if _, ok := roots.Find(seal.Fingerprint(own.Raw)); ok {
			t.roots = roots
		}
	}
	c.believed.Store(t)
	return t.roots
}

// lineageOf returns the roots of a state. They were verified when they were applied, at the times
// in their commands.
func lineageOf(s *state.State) (seal.Lineage, error) {
	var certificates [][]byte
	for _, r := range s.Roots {
		certificates = append(certificates, r.Root, r.Cross)
	}
	if s.Cluster == "" {
		return seal.Lineage{}, fmt.Errorf("the federation is not founded yet")
	}
	return seal.Recall(append(certificates, s.Root)...)
}

// serverTLS is built for each handshake, because certificates and roots may change.
func (c *Coordinator) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: cluster.Protocols(),
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return seal.ServerTLS(c.certificates.Load().credential, c.roots(), c.deps.Now,
				cluster.Protocols(),
				c.greet), nil
		},
	}
}

// clientTLS is for calls to other coordinators.
func (c *Coordinator) clientTLS(proto string, want func(seal.Identity) error) *tls.Config {
	config := seal.ClientTLS(nil, c.certificates.Load().root, c.deps.Now, proto, nil)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		own := c.certificates.Load().credential
		return &tls.Certificate{Certificate: slices.Concat(own.Chain, c.roots().Crosses()),
			PrivateKey: own.Key}, nil
	}
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		id, err := c.identify(cs)
		if err == nil && cs.NegotiatedProtocol != proto {
			err = fmt.Errorf("the server does not speak %s", proto)
		}
		if err == nil && id.Role != seal.RoleCoordinator {
			err = fmt.Errorf("the server is %s: %w", cluster.CallerName(id), seal.ErrRole)
		}
		if err == nil && want != nil {
			err = want(id)
		}
		if err != nil {
			return err
		}
		return c.greet(id)
	}
	return config
}

// identify returns who is at the other end of a connection.
func (c *Coordinator) identify(cs tls.ConnectionState) (seal.Identity, error) {
	return c.callers.PeerIdentity(cs, c.roots(), c.deps.Now())
}

const (
	expiryNotice = 60 * 24 * time.Hour // how long before their end certificates cause a warning
	expiryAgain  = 24 * time.Hour
)

// warnOfExpiry warns once a day if this coordinator's certificates or the root end soon.
func (c *Coordinator) warnOfExpiry(ctx context.Context) {
	for ctx.Err() == nil {
		c.warnOnce()
		pause.For(ctx, expiryAgain)
	}
}

func (c *Coordinator) warnOnce() {
	own, now := c.certificates.Load(), c.deps.Now()
	if own.expires.Sub(now) < expiryNotice {
		c.deps.Log.Warn("this coordinator's certificates end soon", "expires", own.expires,
			"cure", "choir cluster renew "+c.cfg.Name+" --root-key FILE")
	}
	if own.root.NotAfter.Sub(now) < expiryNotice {
		c.deps.Log.Warn("the root ends soon", "expires", own.root.NotAfter,
			"cure", "choir cluster rotate-root --root-key OLD --new-root-key NEW")
	}
}
