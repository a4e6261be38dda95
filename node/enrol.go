package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"choir.example/internal/canon"
	"choir.example/internal/errkind"
	"choir.example/internal/pause"
	"choir.example/internal/rpc"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/leaving"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
)

// identity is the node's membership in its federation, kept sealed. The key is saved before it is
// certified, so that a token can be used again if its answer was lost.
type identity struct {
	name      string
	key       ed25519.PrivateKey
	chain     [][]byte // empty until enrolled
	root      *x509.Certificate
	addresses []string // of coordinators

	roster *rosterBook // trusted coordinators; not in the file, like the next fields
	roots  *rootBook   // newer roots
	clock  *clock
	// cache of verified coordinators; nil: no cache
	known *seal.Known
}

const identityFile = "identity"

func (id *identity) public() ed25519.PublicKey { return id.key.Public().(ed25519.PublicKey) }

func (id *identity) save(dir string, box *seal.Box) error {
	var w canon.Writer
	w.Uint(1)
	w.String(id.name)
	w.Bytes(id.key.Seed())
	w.Uint(uint64(len(id.chain)))
	for _, c := range id.chain {
		w.Bytes(c)
	}
	if id.root != nil {
		w.Bytes(id.root.Raw)
	} else {
		w.Bytes(nil)
	}
	w.Uint(uint64(len(id.addresses)))
	for _, a := range id.addresses {
		w.String(a)
	}
	return sealedfile.In(dir, identityFile, box).Write(w.Buf)
}

// loadIdentity returns nil if there is no identity.
func loadIdentity(dir string, box *seal.Box) (*identity, error) {
	b, found, err := sealedfile.In(dir, identityFile, box).ReadPrivate()
	switch {
	case errors.Is(err, seal.ErrSealed):
		return nil, fmt.Errorf("identity in %s: %w: it is damaged, or was sealed under other keys "+
			"than those beside it", dir, err)
	case err != nil:
		return nil, fmt.Errorf("read identity: %w", err)
	case !found:
		return nil, nil
	}
	r := canon.NewReader(b)
	if v := r.Uint(); r.Err() == nil && v != 1 {
		return nil, fmt.Errorf("identity in %s: unknown version %d", dir, v)
	}
	id := &identity{name: r.String()}
	seed := r.Bytes()
	for n := r.Len(1); len(id.chain) < n && r.Err() == nil; {
		id.chain = append(id.chain, r.Bytes())
	}
	root := r.Bytes()
	for n := r.Len(1); len(id.addresses) < n && r.Err() == nil; {
		id.addresses = append(id.addresses, r.String())
	}
	if err := r.Close(); err != nil || len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("identity in %s is malformed", dir)
	}
	id.key = ed25519.NewKeyFromSeed(seed)
	if len(root) > 0 {
		if id.root, err = x509.ParseCertificate(root); err != nil {
			return nil, fmt.Errorf("identity in %s: %w", dir, err)
		}
	}
	return id, nil
}

// checkName checks that a directory belongs to the configured node.
func (id *identity) checkName(cfg Config) error {
	if id.name != cfg.Name {
		return fmt.Errorf("directory %s belongs to node %s, not %s; use that name or another directory",
			cfg.Dir, id.name, cfg.Name)
	}
	return nil
}

// renewable is how long an expired certificate can be renewed. After that the node needs a new
// token.
const renewable = 30 * 24 * time.Hour

// mustEnrolAgain reports whether the certificate has expired for too long to be renewed.
func (id *identity) mustEnrolAgain(now time.Time) bool {
	leaf, err := x509.ParseCertificate(id.chain[0])
	return err == nil && now.Sub(leaf.NotAfter) > renewable
}

// Enrol makes the node a member of the token's federation: it makes a key, proves that it has it,
// and saves the certificate. Enrol may be repeated with the same token and, until it succeeds, with
// another token or name. The key stays the same.
//
// An enrolled node keeps the token, to find and trust the coordinators that made it if it has lost
// track of them. It enrols again only if its certificate is too old to renew, or the federation was
// restored from a backup that does not have the node.
func Enrol(ctx context.Context, cfg Config, deps Deps, token *seal.Token) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if err := leaving.Return(cfg.Dir, cfg.Name); err != nil {
		return err
	}
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return err
	}
	box = box.Sub("identity")
	id, err := loadIdentity(cfg.Dir, box)
	if err != nil {
		return err
	}
	if id != nil && len(id.chain) > 0 {
		return id.takeToken(ctx, cfg, deps, box, token)
	}
	if token.Role != seal.RoleNode {
		return errkind.Of(fmt.Errorf("enrol %s: the token is for the role %s, not node: %w", cfg.Name,
			token.Role, seal.ErrRole), seal.ErrUnfitToken)
	}
	if id == nil {
		id = &identity{}
		if id.key, err = seal.NewKey(deps.Rand); err != nil {
			return err
		}
	}
	id.name, id.addresses = cfg.Name, token.Addresses
	s, err := openScout(cfg.Dir, box, id, deps)
	if err != nil {
		return err
	}
	s.token, deps.Now = token, id.clock.Now
	err = id.join(ctx, cfg, deps, box, token)
	if errors.Is(err, seal.ErrExpired) {
		id.root = nil
		id.clock.doubted.Store(true)
		if s.search(ctx, token.Addresses, unmeasured).clockMoved {
			return id.join(ctx, cfg, deps, box, token)
		}
	}
	return err
}

// unmeasured is the patience of a node that does not run, and so has not measured its line.
func unmeasured(base time.Duration) time.Duration { return base }

// join enrols with a token and saves the result.
func (id *identity) join(
	ctx context.Context, cfg Config, deps Deps, box *seal.Box, token *seal.Token,
) error {
	if err := token.Check(deps.Now()); err != nil {
		return fmt.Errorf("enrol %s: %w", cfg.Name, clockError(err, deps.Now()))
	}
	if err := id.save(cfg.Dir, box); err != nil {
		return err
	}
	first := len(id.chain) == 0
	if err := id.enrol(ctx, deps, token); err != nil {
		return fmt.Errorf("enrol %s: %w", cfg.Name, err)
	}
	if first { // later the node warns of other officers than those that it knows
		if err := (officers{known: true, keys: token.Officers}).save(cfg.Dir, box); err != nil {
			return err
		}
	}
	id.addresses = token.Addresses
	if err := errors.Join(saveToken(cfg.Dir, box, token), id.save(cfg.Dir, box)); err != nil {
		return err
	}
	deps.Log.Info("node is enrolled")
	return nil
}

// enrol uses the token. If the coordinators are busy, it waits and tries again, because a whole
// fleet may start at once. The wait depends on the node's key, so that nodes do not all return
// together.
func (id *identity) enrol(ctx context.Context, deps Deps, token *seal.Token) error {
	for wait := time.Second; ; wait = min(2*wait, 30*time.Second) {
		err := id.enrolOnce(ctx, deps, token)
		if !rpc.HasCode(err, codes.ResourceExhausted) || rpc.HasCode(err, codes.PermissionDenied) ||
			rpc.HasCode(err, codes.AlreadyExists) {
			return err
		}
		deps.Log.Info("the coordinators are busy enrolling other nodes; waiting", "error", err)
		if pause.For(ctx, wait/2+wait*time.Duration(id.key[len(id.key)-1])/256) != nil {
			return err
		}
	}
}

// enrolOnce asks the token's coordinators, one after the other.
func (id *identity) enrolOnce(ctx context.Context, deps Deps, token *seal.Token) error {
	req := &choirv1.EnrolRequest{
		TokenId: token.ID, TokenSecret: token.Secret, Name: id.name,
		PublicKey: id.key.Public().(ed25519.PublicKey),
		Proof:     seal.ProveEnrolment(id.key, token.ID, id.name),
	}
	var errs []error
	said := map[string]bool{}
	for _, address := range token.Addresses {
		err := id.enrolAt(ctx, deps, token, address, req)
		if err == nil {
			return nil
		}
		if text := err.Error(); !said[text] { // coordinators give the same reason: report it once
			said[text], errs = true, append(errs, fmt.Errorf("%s: %w", address, err))
		}
	}
	return errors.Join(errs...)
}

func (id *identity) enrolAt(
	ctx context.Context, deps Deps, token *seal.Token, address string, req *choirv1.EnrolRequest,
) error {
	var present atomic.Pointer[x509.Certificate]
	conn, err := rpc.DialOnce(address, deps.Dial,
		sayClock(id.pinned(token, deps, &present), deps.Now))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	reply, err := choirv1.NewEnrolmentClient(conn).Enrol(ctx, req)
	if err != nil {
		return err
	}
	root := present.Load()
	if !bytes.Equal(reply.Root, root.Raw) {
		return errkind.Of(errors.New("the reply's root is neither the token's nor a successor"),
			seal.ErrUnfitToken)
	}
	id.root, id.roots = root, nil
	if err := id.checkCertificate(reply.Chain, deps.Now()); err != nil {
		return err
	}
	id.chain = reply.Chain
	return nil
}

// pinned returns the TLS configuration for enrolment. The handshake shows the present root of the
// token's federation. If the node already knows a root, the present one must be the same or a
// successor.
func (id *identity) pinned(
	token *seal.Token, deps Deps, present *atomic.Pointer[x509.Certificate],
) *tls.Config {
	config := seal.PinnedTLS(token.Root, deps.Now, "h2",
		func(l seal.Lineage) { present.Store(l.Present()) })
	verify, roots := config.VerifyConnection, id.roots
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := verify(cs); err != nil || id.root == nil {
			return err
		}
		known := seal.LineageFrom(id.trusted()).Learn(cs.PeerCertificates, deps.Now())
		if !known.Present().Equal(present.Load()) {
			return foreignToken(id, token)
		}
		if roots != nil {
			roots.learn(cs.PeerCertificates, deps.Now())
		}
		return nil
	}
	return config
}

func foreignToken(id *identity, token *seal.Token) error {
	return errkind.Of(fmt.Errorf("this directory belongs to a node of federation %s (root %.16s), and the token is of another (root %.16s); use another directory; if only the federation's root has changed, start the node without the token to learn the new one: %w",
		id.root.Subject.CommonName, seal.Fingerprint(id.trusted().Raw), token.Root, seal.ErrForeign),
		seal.ErrUnfitToken)
}

// readReplaceable reads a file whose contents the coordinators send again if it is removed.
func readReplaceable(f sealedfile.File) (plain []byte, found bool, err error) {
	plain, found, err = f.Read()
	if errors.Is(err, seal.ErrSealed) {
		return nil, false, fmt.Errorf(
			"%s %s: %w: it is damaged; remove it, and the coordinators send it again", f.Label, f.Path, err)
	}
	if err != nil {
		return nil, false, fmt.Errorf("read %s: %w", f.Label, err)
	}
	return plain, found, nil
}
