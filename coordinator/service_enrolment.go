package coordinator

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// enrolmentService implements the RPCs for enrolling nodes, joining coordinators and renewing
// certificates. Callers do not need a certificate.
type enrolmentService struct {
	choirv1.UnimplementedEnrolmentServer
	*Coordinator
}

// Enrol admits a node and issues its certificate. The node must present a token's secret and prove
// possession of its private key.
func (c enrolmentService) Enrol(
	ctx context.Context, req *choirv1.EnrolRequest,
) (*choirv1.EnrolReply, error) {
	if !seal.VerifyEnrolment(req.PublicKey, req.TokenId, req.Name, req.Proof) {
		return nil, status.Error(codes.InvalidArgument,
			"enrol: the request's signature does not match its public key")
	}
	secret := sha256.Sum256(req.TokenSecret)
	cmd := &choirv1.Command{Body: &choirv1.Command_Enrol{Enrol: &choirv1.Enrol{
		TokenId: req.TokenId, SecretHash: secret[:], Name: req.Name, PublicKey: req.PublicKey,
		TimeMs: c.deps.Now().UnixMilli(),
	}}}
	if _, err := c.dryRun(ctx, req.TokenId, cmd); err != nil {
		return nil, rpcError("enrol", err)
	}
	done, err := c.acquireEnrolmentSlot(ctx, req.Name)
	if err != nil {
		return nil, err
	}
	defer done()
	err = c.proposer.Commit(ctx, cmd, nil)
	if err != nil {
		return nil, rpcError("enrol", err)
	}
	own := c.certificates.Load()
	chain, err := own.issuer.CertifyNode(req.Name, req.PublicKey, c.deps.Now(), nodeCertificateLife)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "enrol: %v", err)
	}
	return &choirv1.EnrolReply{Chain: chain, Root: own.root.Raw}, nil
}

// dryRun applies an enrolment or a join request to a copy of the state, and reports whether the
// request would change anything. Anyone can send these requests without a certificate. The dry run
// prevents them from filling the Raft log with entries that are rejected or have no effect.
//
// If the request's token is unknown, dryRun first waits briefly, because the token may just have
// been created on another coordinator.
func (c enrolmentService) dryRun(
	ctx context.Context, token string, cmd *choirv1.Command,
) (isNew bool, err error) {
	b, err := state.Encode(cmd)
	if err != nil {
		return false, &cluster.RefusedError{Err: err}
	}
	within, cancel := context.WithTimeout(ctx, replicaLagTimeout)
	defer cancel()
	s, err := c.replica.Wait(within, func(s *state.State) bool { _, ok := s.Token(token); return ok })
	if err != nil {
		// This coordinator does not know the token, but other coordinators may. If this
		// coordinator's state may be out of date, report that instead of rejecting the token.
		if staleErr := c.freshness.ready(); staleErr != nil {
			return false, staleErr
		}
		s = c.replica.State()
	}
	next, refused := state.Apply(s, s.Index, c.replica.Term(), b)
	if refused != nil && next.Log.Size() == s.Log.Size() {
		return false, &cluster.RefusedError{Err: refused}
	}
	return next.Log.Size() != s.Log.Size(), nil
}

// Join records a request to become a coordinator. Once an operator has approved the request, a
// repeated call returns the new coordinator's certificates.
func (c enrolmentService) Join(
	ctx context.Context, req *choirv1.JoinRequest,
) (*choirv1.JoinReply, error) {
	if !seal.VerifyJoin(req.PublicKey, req.TokenId, req.Name, req.Address, req.IssuerKey, req.Proof) {
		return nil, status.Error(codes.InvalidArgument,
			"join: the request's signature does not match its public key")
	}
	speaks := protocol.Of(req.Protocol)
	if want := c.replica.State().Speaks(); speaks < want {
		return nil, status.Errorf(codes.InvalidArgument,
			"join: %s supports only protocol version %d, but the coordinators use protocol version %d; "+
				"install the version of choir that they run",
			req.Name, speaks, want)
	}
	secret := sha256.Sum256(req.TokenSecret)
	cmd := &choirv1.Command{Body: &choirv1.Command_RequestJoin{RequestJoin: &choirv1.RequestJoin{
		TokenId: req.TokenId, SecretHash: secret[:], Name: req.Name, Address: req.Address,
		PublicKey: req.PublicKey,
		IssuerKey: req.IssuerKey, TimeMs: c.deps.Now().UnixMilli(),
	}}}
	isNew, err := c.dryRun(ctx, req.TokenId, cmd)
	if err != nil {
		return nil, rpcError("join", err)
	}
	// A joining coordinator repeats its request until it is approved. Write only the first request
	// to the Raft log.
	if isNew {
		done, err := c.acquireEnrolmentSlot(ctx, req.Name)
		if err != nil {
			return nil, err
		}
		err = c.proposer.Commit(ctx, cmd, nil)
		done()
		if err != nil {
			return nil, rpcError("join", err)
		}
	}
	s := c.replica.State()
	v, ok := s.Coordinator(req.Name)
	if !ok || !certifies(v.Chain, req.PublicKey) {
		return &choirv1.JoinReply{}, nil
	}
	return &choirv1.JoinReply{
		Approved: true, Chain: v.Chain, Issuer: v.Issuer, Root: s.Root, Cluster: s.Cluster,
		Coordinators: voterEntries(s),
	}, nil
}

// Renew issues a new certificate for an enrolled node's key. The caller proves possession of the
// key, so an expired certificate can be renewed.
func (c enrolmentService) Renew(
	ctx context.Context, req *choirv1.RenewRequest,
) (*choirv1.EnrolReply, error) {
	s, now := c.replica.State(), c.deps.Now()
	n := s.Member(req.Name)
	switch at := time.UnixMilli(req.TimeMs); {
	case n.Key == nil || n.Revoked ||
		!seal.VerifyRenewal(n.Key, s.Cluster, req.Name, req.TimeMs, req.Signature):
		// Return the same error for an unknown node, a revoked node and a wrong signature.
		// Otherwise a caller without the node's key could find out which node names exist.
		return nil, status.Errorf(codes.FailedPrecondition,
			"renew: node %q is not enrolled with this key, or was revoked", req.Name)
	case at.Before(now.Add(-renewSkew)) || at.After(now.Add(renewSkew)):
		return nil, status.Errorf(codes.InvalidArgument,
			"renew: the clock of node %s shows %s, but this coordinator's clock shows %s; correct the "+
				"wrong clock",
			req.Name, at.UTC().Format(time.DateTime), now.UTC().Format(time.DateTime))
	}
	if err := c.checkRenewable(req, now); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "renew: %v", err)
	}
	if err := c.postponeExpiry(ctx, req.Name, n); err != nil {
		return nil, rpcError("renew", err)
	}
	own := c.certificates.Load()
	chain, err := own.issuer.CertifyNode(req.Name, n.Key, now, nodeCertificateLife)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "renew: %v", err)
	}
	return &choirv1.EnrolReply{Chain: chain, Root: own.root.Raw}, nil
}

// checkRenewable checks that the presented certificate belongs to the node and expired no more than
// renewGrace ago. A device can renew for as long as it is enrolled.
func (c enrolmentService) checkRenewable(req *choirv1.RenewRequest, now time.Time) error {
	if len(req.Chain) == 0 {
		return fmt.Errorf("node %s presented no certificate", req.Name)
	}
	leaf, err := x509.ParseCertificate(req.Chain[0])
	if err != nil {
		return fmt.Errorf("certificate of node %s: %w", req.Name, err)
	}
	if now.After(leaf.NotAfter.Add(renewGrace)) && !device.IsName(req.Name) {
		return fmt.Errorf("the certificate of node %s expired at %s, more than 30 days ago; enrol the "+
			"node again with a new token",
			req.Name, leaf.NotAfter.UTC().Format(time.DateTime))
	}
	// Accept the old certificate even if its root key has since been retired. This is safe because
	// Renew has already verified that the node's enrolled key signed the request.
	id, err := c.roots().VerifyChain(req.Chain, clampToValidity(leaf, now))
	if err != nil {
		return fmt.Errorf("certificate of node %s: %w", req.Name, err)
	}
	if id.Role != seal.RoleNode || id.Name != req.Name {
		return fmt.Errorf("node %s presented the certificate of %s", req.Name, cluster.CallerName(id))
	}
	return nil
}

// acquireEnrolmentSlot waits until an enrolment or a join request may proceed. It allows one at a
// time per name, and only a few in total.
func (c enrolmentService) acquireEnrolmentSlot(
	ctx context.Context, name string,
) (done func(), err error) {
	leave, err := c.limits.lockEnrolment(ctx, name)
	if err != nil {
		return nil, err
	}
	select {
	case c.enrolments <- struct{}{}:
		return func() { <-c.enrolments; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, status.Error(codes.ResourceExhausted,
			"too many concurrent enrolments; try again later")
	}
}
