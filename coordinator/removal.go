package coordinator

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// removalCheckInterval is how often a coordinator without a leader checks whether it has been
	// removed.
	removalCheckInterval = 2 * time.Second
	// restoreCheckInterval is how often a coordinator checks whether it was left out when the
	// federation was restored from a backup. The check runs even while there is a leader.
	// Otherwise, the coordinators that were left out could elect their own leader and never notice
	// the restore.
	restoreCheckInterval = time.Minute
)

// Membership lets a node, coordinator or user find out whether it has been revoked or removed. The
// request must be signed with the key of the certificate in question, so nobody can ask about
// another member.
func (c enrolmentService) Membership(
	ctx context.Context, req *choirv1.MembershipRequest,
) (*choirv1.MembershipReply, error) {
	id, err := requester(req, c.roots(), c.deps.Now())
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "membership: %v", err)
	}
	return &choirv1.MembershipReply{Ended: c.membershipEnded(id), Lost: c.enrolmentLost(ctx, id),
		TimeMs: c.deps.Now().UnixMilli()}, nil
}

// enrolmentLost reports whether a node's enrolment was lost when the federation was restored from a
// backup, or because the node is a device that expired. Such a node can enrol again.
func (c enrolmentService) enrolmentLost(ctx context.Context, id seal.Identity) bool {
	s := c.replica.State()
	if id.Role != seal.RoleNode || s.Member(id.Name).Key != nil || c.freshness.ready() != nil {
		return false
	}
	if device.IsName(id.Name) {
		// The device may have just enrolled at another coordinator, so catch up first. A valid
		// certificate proves nothing: a leader whose clock was ahead expires devices early.
		return c.freshness.confirm(ctx) == nil && c.replica.State().Member(id.Name).Key == nil
	}
	return len(s.Restored.Numbers) > 0
}

// requester verifies a membership request and returns the sender's identity. It accepts expired
// certificates.
func requester(
	req *choirv1.MembershipRequest, roots seal.Lineage, now time.Time,
) (id seal.Identity, err error) {
	if len(req.Chain) == 0 {
		return id, errors.New("the request contains no certificate")
	}
	leaf, err := x509.ParseCertificate(req.Chain[0])
	if err != nil {
		return id, err
	}
	if id, err = roots.VerifyChain(req.Chain, clampToValidity(leaf, now)); err != nil {
		return id, err
	}
	if !seal.VerifyMembership(id.Key, req.Chain[0], req.Signature) {
		return id, fmt.Errorf("the request is not signed by the key of %s", cluster.CallerName(id))
	}
	return id, nil
}

// clampToValidity returns the time nearest to now at which a certificate is valid. The validity
// period may start in the future if the issuer's clock was ahead.
func clampToValidity(leaf *x509.Certificate, now time.Time) time.Time {
	switch {
	case now.After(leaf.NotAfter):
		return leaf.NotAfter
	case now.Before(leaf.NotBefore):
		return leaf.NotBefore
	}
	return now
}

// membershipEnded reports whether this coordinator's log shows that the given identity was revoked
// or removed. It returns false for an identity that the log does not mention, although the `admit`
// method rejects such an identity.
func (c enrolmentService) membershipEnded(id seal.Identity) bool {
	s := c.replica.State()
	switch id.Role {
	case seal.RoleNode:
		n := s.Member(id.Name)
		return n.Key != nil && (n.Revoked || !bytes.Equal(n.Key, id.Key))
	case seal.RoleCoordinator:
		return c.isRemoved(id.Name, id.Key)
	}
	return s.Revoked[seal.Fingerprint(id.Certificate.Raw)]
}

// awaitRemoval blocks until another coordinator reports that this coordinator was removed, or
// proves that the federation was restored without it. It returns false when ctx is cancelled.
//
// Polling is necessary because a removed coordinator may never receive the log entry that removes
// it: the others already reject its connections. A single response is enough, because a removal is
// final.
func (c *Coordinator) awaitRemoval(ctx context.Context) bool {
	var asked time.Time
	for {
		pause.For(ctx, removalCheckInterval)
		if ctx.Err() != nil {
			return false
		}
		// Check whether another coordinator has proof of a restore from backup that is missing from
		// the local log. Skip the check while this coordinator is catching up, because its log may
		// simply not have reached the restore yet.
		if now := c.deps.Now(); c.freshness.ready() == nil && now.Sub(asked) >= restoreCheckInterval {
			asked = now
			if slices.ContainsFunc(c.peerAddresses(),
				func(address string) bool { return c.provesLaterRestore(ctx, address) }) {
				return true
			}
		}
		if leader, _ := c.replica.Leader(); leader != "" {
			continue
		}
		own := c.certificates.Load().credential
		req := &choirv1.MembershipRequest{Chain: own.Chain,
			Signature: seal.ProveMembership(own.Key, own.Chain[0])}
		for _, address := range c.peerAddresses() {
			if reply, err := c.queryMembership(ctx, address, req); err == nil && reply.Ended {
				return true
			}
		}
	}
}

// peerAddresses returns the addresses of the other coordinators. It reads them from the Raft
// configuration, because that may be more up to date than the applied state. A coordinator that has
// never received the log uses the addresses from its approval.
func (c *Coordinator) peerAddresses() (addresses []string) {
	servers, err := c.replica.Servers()
	if err != nil {
		return nil
	}
	if len(servers) == 0 {
		for _, v := range c.cfg.Voters {
			if v.Name != c.cfg.Name {
				addresses = append(addresses, v.Address)
			}
		}
	}
	for _, srv := range servers {
		if string(srv.ID) != c.cfg.Name {
			addresses = append(addresses, string(srv.Address))
		}
	}
	return addresses
}

// queryMembership asks the coordinator at the given address whether this coordinator has been
// removed. It connects without a client certificate, because the handshake would fail if this
// coordinator had indeed been removed.
func (c *Coordinator) queryMembership(
	ctx context.Context, address string, req *choirv1.MembershipRequest,
) (reply *choirv1.MembershipReply, err error) {
	anonymous := c.clientTLS(cluster.ProtoGRPC, nil)
	anonymous.GetClientCertificate = nil
	err = c.callAnonymously(ctx, address, anonymous,
		func(ctx context.Context, conn *grpc.ClientConn) (err error) {
			reply, err = choirv1.NewEnrolmentClient(conn).Membership(ctx, req)
			return err
		})
	return reply, err
}

// provesLaterRestore asks the coordinator at the given address whether the federation was restored
// from a backup. It returns true if the reply proves a restore that is missing from the local log.
// The proof is a record signed by the root key, so the other coordinator need not be on the local
// roster.
func (c *Coordinator) provesLaterRestore(ctx context.Context, address string) bool {
	root, restored := c.roots().Present(), false
	stranger := seal.ClientTLS(nil, root, c.deps.Now, cluster.ProtoGRPC, nil)
	err := c.callAnonymously(ctx, address, stranger,
		func(ctx context.Context, conn *grpc.ClientConn) error {
			reply, err := choirv1.NewRestorationsClient(conn).Restoration(ctx, &choirv1.RestorationRequest{})
			if err != nil || len(reply.Record) == 0 {
				return err
			}
			record, err := audit.Decode(reply.Record)
			r, ok := record.(*audit.Restored)
			if err != nil || !ok || r.Verify(root) != nil {
				return err
			}
			restored = audit.EntryOf(r.Number) > c.replica.State().Index
			return nil
		})
	return err == nil && restored
}

func (c *Coordinator) callAnonymously(
	ctx context.Context, address string, config *tls.Config,
	ask func(context.Context, *grpc.ClientConn) error,
) error {
	conn, err := rpc.Dial(address, c.wire.DialRaw, config, rpc.ClientOptions()...)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return ask(ctx, conn)
}
