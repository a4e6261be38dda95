package membership

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/rpc"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
)

// Initial retry delays after a failed renewal. A node whose certificate has expired retries sooner,
// since the coordinators may be starting at the same time as the node.
const (
	renewRetry        = time.Minute
	expiredRenewRetry = 2 * time.Second
)

// renewal tracks when the node next renews its certificate.
type renewal struct {
	due    time.Time
	pace   transport.Backoff
	root   *x509.Certificate
	warned time.Time // when the node last warned that the root certificate expires soon
}

const (
	// The node starts to log warnings this long before the root certificate expires.
	rootExpiryNotice    = 60 * 24 * time.Hour
	rootWarningInterval = 24 * time.Hour
)

// WarnOfRootExpiry logs a warning, at most once a day, if the federation's root certificate expires
// soon. When it expires, all other certificates become invalid too, including the node's own.
func (m *Member) WarnOfRootExpiry() {
	now, root := m.deps.Now(), m.id.Trusted()
	if root.NotAfter.Sub(now) >= rootExpiryNotice || now.Sub(m.renewal.warned) < rootWarningInterval {
		return
	}
	m.renewal.warned = now
	m.deps.Log.Warn("the federation's root certificate expires soon; the operator must rotate it",
		"expires",
		root.NotAfter)
}

// RenewIfDue renews the node's certificate if renewal is due or the federation has a new root
// certificate. Before that, it refreshes the roster and the current time if they may be out of
// date. To trigger this refresh, the node also calls RenewIfDue whenever a request to a coordinator
// fails.
func (m *Member) RenewIfDue(ctx context.Context) {
	m.catchUpIfDue(ctx)
	if m.renewal.root == m.id.Trusted() && m.deps.Now().Before(m.renewal.due) {
		return
	}
	m.renewal.due = m.renew(ctx)
	m.renewal.root = m.id.Trusted()
}

// renewDue returns when to renew a certificate, which is halfway through its lifetime. This leaves
// days for retries.
func renewDue(leaf *x509.Certificate) time.Time {
	return leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 2)
}

// renew requests a new certificate for the node's existing key. It does nothing if the current
// certificate is valid, is not yet due for renewal, and was issued under the federation's current
// root. It returns the time at which it should be called again. If renewal fails, the node keeps
// working until its certificate expires.
func (m *Member) renew(ctx context.Context) (again time.Time) {
	leaf, now := m.client.Leaf(), m.deps.Now()
	if due := renewDue(leaf); now.Before(due) && !now.Before(leaf.NotBefore) &&
		!m.id.HasOldRoot(m.client.Certificate(), now) {
		return due
	}
	handshakes := m.client.Handshakes()
	chain, err := m.requestRenewal(ctx, now)
	if err == nil {
		err = m.saveCertificate(chain)
	}
	if err != nil {
		if ctx.Err() == nil {
			m.deps.Log.Warn("failed to renew the certificate", "expires", leaf.NotAfter, "error", err)
		}
		reached, first := m.client.Handshakes() > handshakes, renewRetry
		if now.After(leaf.NotAfter) && rpc.HasCode(err, codes.Unavailable) {
			first = expiredRenewRetry
		}
		return now.Add(m.renewal.pace.Postpone(first, reached))
	}
	m.renewal.pace = transport.Backoff{}
	leaf = m.client.Leaf()
	m.deps.Log.Info("certificate renewed", "expires", leaf.NotAfter)
	return renewDue(leaf)
}

// saveCertificate saves a new certificate and uses it for new connections.
func (m *Member) saveCertificate(chain [][]byte) error {
	id := *m.id
	id.Chain = chain
	if err := id.Save(m.deps.Dir, m.deps.Box); err != nil {
		return err
	}
	m.id.Clock.RaiseFloor(identity.Issued(chain))
	m.client.SetCertificate(chain)
	return nil
}

// requestRenewal requests a new certificate from each coordinator in turn until one succeeds.
func (m *Member) requestRenewal(ctx context.Context, now time.Time) ([][]byte, error) {
	req := &choirv1.RenewRequest{
		Name: m.id.Name, TimeMs: now.UnixMilli(), Chain: m.client.Certificate(),
		Signature: seal.ProveRenewal(m.id.Key, m.id.Trusted().Subject.CommonName, m.id.Name,
			now.UnixMilli()),
	}
	var errs []error
	for _, address := range m.client.Addresses() {
		chain, err := m.renewalAt(ctx, address, req)
		if err == nil {
			return chain, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", address, err))
	}
	return nil, errors.Join(errs...)
}

// renewalAt requests a new certificate from one coordinator. The connection presents no client
// certificate, because the old one may have expired.
func (m *Member) renewalAt(
	ctx context.Context, address string, req *choirv1.RenewRequest,
) ([][]byte, error) {
	conn, err := rpc.Dial(address,
		transport.DialWithin(m.client.Timeout(transport.InquiryDial), m.deps.Dial),
		m.client.TLS(nil))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, m.client.Timeout(transport.CallTimeout))
	defer cancel()
	reply, err := choirv1.NewEnrolmentClient(conn).Renew(ctx, req)
	if err != nil {
		return nil, err
	}
	return reply.Chain, m.id.CheckCertificate(reply.Chain, m.deps.Now())
}

// RenewalDue returns the time at which RenewIfDue should next be called.
func (m *Member) RenewalDue() time.Time { return m.renewal.due }
