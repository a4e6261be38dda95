package coordinator

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/hex"
	"maps"
	"slices"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ListCertificates lists the root certificates, the coordinators' certificates, the officers' keys
// and the revoked certificates. It includes the certificate with which each coordinator signs node
// certificates. If that certificate is not in the replicated state, ListCertificates gets it from
// the coordinator itself.
func (c operatorsService) ListCertificates(
	ctx context.Context, _ *choirv1.ListCertificatesRequest,
) (*choirv1.ListCertificatesReply, error) {
	s := c.replica.State()
	if s.Cluster == "" {
		return nil, status.Error(codes.Unavailable,
			"list certificates: the federation has not been created yet")
	}
	reply := &choirv1.ListCertificatesReply{}
	for _, r := range s.Roots {
		reply.Roots = append(reply.Roots,
			&choirv1.RootStatus{Certificate: r.Root, Cross: r.Cross, Retired: r.Retired})
	}
	reply.Roots = append(reply.Roots, &choirv1.RootStatus{Certificate: s.Root})
	answers := c.voterReplies(ctx, s)
	for _, v := range s.Coordinators {
		reply.Coordinators = append(reply.Coordinators,
			&choirv1.CertifiedCoordinator{Name: v.Name, Chain: v.Chain, Issuer: issuerOf(v, answers)})
	}
	for _, print := range slices.Sorted(maps.Keys(s.Revoked)) {
		b, err := hex.DecodeString(print)
		if err != nil {
			return nil, status.Errorf(codes.Internal, "list certificates: revoked %s: %v", print, err)
		}
		reply.Revoked = append(reply.Revoked, b)
	}
	for _, print := range slices.Sorted(maps.Keys(s.Officers)) {
		key, err := hex.DecodeString(print)
		if err != nil {
			return nil, status.Errorf(codes.Internal, "list certificates: officer %s: %v", print, err)
		}
		reply.Officers = append(reply.Officers, &choirv1.OfficerStatus{Key: key,
			Name: s.Officers[print].Name, Replaced: s.Officers[print].Replaced})
	}
	return reply, nil
}

// voterReplies returns the status that each voter, including this coordinator, reports about
// itself.
func (c *Coordinator) voterReplies(
	ctx context.Context, s *state.State,
) map[string]*choirv1.PresenceReply {
	answers := c.peers.Ask(ctx, s.Coordinators, &choirv1.PresenceRequest{})
	answers[c.cfg.Name] = c.selfStatus(s)
	return answers
}

// leafOf returns a coordinator's identity certificate. It returns nil for a coordinator that is
// known only from the Raft configuration.
func leafOf(v state.Coordinator) []byte {
	if len(v.Chain) == 0 {
		return nil
	}
	return v.Chain[0]
}

// issuerOf returns the certificate with which coordinator v signs node certificates. If the
// replicated state does not contain the certificate, it is taken from v's status reply.
func issuerOf(v state.Coordinator, answers map[string]*choirv1.PresenceReply) []byte {
	if len(v.Issuer) > 0 {
		return v.Issuer
	}
	return answers[v.Name].GetIssuer()
}

// expiresMS returns the earliest expiry time of the certificates, in Unix milliseconds. It returns
// 0 if none of them can be parsed.
func expiresMS(certificates ...[]byte) (first int64) {
	for _, der := range certificates {
		if cert, err := x509.ParseCertificate(der); err == nil &&
			(first == 0 || cert.NotAfter.UnixMilli() < first) {
			first = cert.NotAfter.UnixMilli()
		}
	}
	return first
}

// RotateRoot replaces the federation's root certificate. Being an operator is not enough for this:
// the request must carry the signatures of the root keys.
func (c operatorsService) RotateRoot(
	ctx context.Context, req *choirv1.RotateRootRequest,
) (*choirv1.RotateRootReply, error) {
	err := c.proposer.Commit(ctx,
		&choirv1.Command{Body: &choirv1.Command_RotateRoot{RotateRoot: &choirv1.RotateRoot{
			Old: req.Old, Root: req.Root, Cross: req.Cross, Coordinators: req.Coordinators,
			Retire: req.Retire, TimeMs: c.deps.Now().UnixMilli(),
		}}}, func(s *state.State) bool { return bytes.Equal(s.Root, req.Root) })
	if err != nil {
		return nil, rpcError("rotate root", err)
	}
	return &choirv1.RotateRootReply{}, nil
}

// RenewCoordinator replaces a coordinator's certificates with new ones that the root key has
// signed.
func (c operatorsService) RenewCoordinator(
	ctx context.Context, req *choirv1.RenewCoordinatorRequest,
) (*choirv1.RenewCoordinatorReply, error) {
	e := req.Coordinator
	if _, ok := c.replica.State().Coordinator(e.GetName()); !ok {
		return nil, status.Errorf(codes.NotFound, "renew: coordinator %q is not a voter", e.GetName())
	}
	err := c.proposer.Commit(ctx,
		&choirv1.Command{Body: &choirv1.Command_RenewCoordinator{
			RenewCoordinator: &choirv1.RenewCoordinator{
				Coordinator: e, TimeMs: c.deps.Now().UnixMilli(),
			}}}, func(s *state.State) bool {
			v, _ := s.Coordinator(e.GetName())
			return slices.EqualFunc(v.Chain, e.GetChain(), bytes.Equal)
		})
	if err != nil {
		return nil, rpcError("renew coordinator", err)
	}
	return &choirv1.RenewCoordinatorReply{}, nil
}

// AdmitOfficer registers an officer's key. The request must be signed by the root key.
func (c operatorsService) AdmitOfficer(
	ctx context.Context, req *choirv1.AdmitOfficerRequest,
) (*choirv1.AdmitOfficerReply, error) {
	err := c.proposer.Commit(ctx,
		&choirv1.Command{Body: &choirv1.Command_AdmitOfficer{AdmitOfficer: &choirv1.AdmitOfficer{
			Key: req.Key, Replaces: req.Replaces, Name: req.Name, Signature: req.Signature,
		}}}, func(s *state.State) bool { return s.CountsOfficer(req.Key) })
	if err != nil {
		return nil, rpcError("admit officer", err)
	}
	return &choirv1.AdmitOfficerReply{}, nil
}
