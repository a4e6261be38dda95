package node

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/rpc"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// renewAgain is the first pause after a failed renewal.
const renewAgain = time.Minute

// renewal is the state of renewing the certificate.
type renewal struct {
	due    time.Time
	pace   inquiryPace
	root   *x509.Certificate
	warned time.Time // last warning that the root expires soon
}

const (
	rootNotice = 60 * 24 * time.Hour // how early to warn that the root expires
	rootAgain  = 24 * time.Hour
)

// warnOfRootExpiry warns once a day if the root expires soon: all certificates, including the
// node's own, become invalid with it.
func (n *Node) warnOfRootExpiry() {
	now, root := n.deps.Now(), n.id.trusted()
	if root.NotAfter.Sub(now) >= rootNotice || now.Sub(n.renewal.warned) < rootAgain {
		return
	}
	n.renewal.warned = now
	n.deps.Log.Warn("the federation's root expires soon; its operator must rotate it", "expires",
		root.NotAfter)
}

// renewIfDue renews the certificate if it is due or the federation has a new root. It also runs
// after each failed call. It first catches up with rosters and the time.
func (n *Node) renewIfDue(ctx context.Context) {
	n.catchUpIfDue(ctx)
	if n.renewal.root == n.id.trusted() && n.deps.Now().Before(n.renewal.due) {
		return
	}
	n.renewal.due = n.renew(ctx)
	n.renewal.root = n.id.trusted()
}

// renewDue returns when to renew a certificate: after half of its lifetime, which leaves days for
// more tries.
func renewDue(leaf *x509.Certificate) time.Time {
	return leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 2)
}

// renew gets a new certificate for the same key if the old one is due or expired, or at once if the
// federation has a new root. It returns when to call it again. If renewal fails, the node works
// until its certificate expires.
func (n *Node) renew(ctx context.Context) (again time.Time) {
	leaf, now := n.client.leaf(), n.deps.Now()
	if due := renewDue(leaf); now.Before(due) && !now.Before(leaf.NotBefore) &&
		!n.id.hasOldRoot(n.client.certificate(), now) {
		return due
	}
	handshakes := n.client.reachability.handshakes.Load()
	chain, err := n.renewed(ctx, now)
	if err == nil {
		err = n.saveCertificate(chain)
	}
	if err != nil {
		if ctx.Err() == nil {
			n.deps.Log.Warn("certificate not renewed", "expires", leaf.NotAfter, "error", err)
		}
		reached := n.client.reachability.handshakes.Load() > handshakes
		return now.Add(n.renewal.pace.postpone(renewAgain, reached))
	}
	n.renewal.pace = inquiryPace{}
	leaf = n.client.leaf()
	n.deps.Log.Info("certificate renewed", "expires", leaf.NotAfter)
	return renewDue(leaf)
}

// saveCertificate saves a new certificate and uses it for new connections.
func (n *Node) saveCertificate(chain [][]byte) error {
	id := *n.id
	id.chain = chain
	if err := id.save(n.cfg.Dir, n.box); err != nil {
		return err
	}
	n.clock.atLeast(issued(chain))
	n.client.certify(chain)
	return nil
}

// renewed asks the coordinators, one after the other, for a new certificate.
func (n *Node) renewed(ctx context.Context, now time.Time) ([][]byte, error) {
	req := &choirv1.RenewRequest{
		Name: n.id.name, TimeMs: now.UnixMilli(), Chain: n.client.certificate(),
		Signature: seal.ProveRenewal(n.id.key, n.id.trusted().Subject.CommonName, n.id.name,
			now.UnixMilli()),
	}
	var errs []error
	for _, address := range n.client.addressesInOrder() {
		chain, err := n.renewalAt(ctx, address, req)
		if err == nil {
			return chain, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", address, err))
	}
	return nil, errors.Join(errs...)
}

// renewalAt asks one coordinator. The call presents no certificate, because the old one may have
// expired.
func (n *Node) renewalAt(
	ctx context.Context, address string, req *choirv1.RenewRequest,
) ([][]byte, error) {
	conn, err := rpc.Dial(address, dialWithin(n.client.patience(inquiryDial), n.deps.Dial),
		n.client.tls(nil))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, n.client.patience(callTimeout))
	defer cancel()
	reply, err := choirv1.NewEnrolmentClient(conn).Renew(ctx, req)
	if err != nil {
		return nil, err
	}
	return reply.Chain, n.id.checkCertificate(reply.Chain, n.deps.Now())
}

// checkCertificate checks that a certificate has this node's name, key and federation.
func (id *identity) checkCertificate(chain [][]byte, now time.Time) error {
	who, err := seal.VerifyChain(chain, id.trusted(), now)
	if err != nil {
		return clockError(err, now)
	}
	if who.Role != seal.RoleNode || who.Name != id.name ||
		!who.Key.Equal(id.key.Public().(ed25519.PublicKey)) {
		return fmt.Errorf("the certificate is for %s %s", who.Role, who.Name)
	}
	return nil
}
