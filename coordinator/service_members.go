package coordinator

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	renewSkew  = time.Hour           // maximum clock skew of a node that renews its certificate
	renewGrace = 30 * 24 * time.Hour // how long after expiry a certificate can still be renewed
	maxTokens  = 1000                // maximum number of tokens created by one call
)

func certifies(chain [][]byte, key ed25519.PublicKey) bool {
	own, err := keyOf(chain)
	return err == nil && own.Equal(key)
}

func voterEntries(s *state.State) (out []*choirv1.CoordinatorEntry) {
	for _, v := range s.Coordinators {
		out = append(out, &choirv1.CoordinatorEntry{Name: v.Name, Address: v.Address, Chain: v.Chain})
	}
	return out
}

// CreateToken creates tokens. Each token admits one coordinator or device, or the requested number
// of nodes (one by default). The secrets appear only in the reply; the log stores their hashes.
func (c operatorsService) CreateToken(
	ctx context.Context, req *choirv1.CreateTokenRequest,
) (*choirv1.CreateTokenReply, error) {
	if limit := uint64(maxTokenLife / time.Millisecond); req.LifetimeMs < 1 || req.LifetimeMs > limit {
		return nil, status.Errorf(codes.InvalidArgument,
			"create token: lifetime_ms is %d; expected 1 to %d (30 days)", req.LifetimeMs, limit)
	}
	if req.Count > maxTokens {
		return nil, status.Errorf(codes.InvalidArgument, "create token: count is %d; expected at most %d",
			req.Count, maxTokens)
	}
	role := seal.Role(req.Role)
	if role == seal.RoleNone {
		role = seal.RoleNode
	}
	if role != seal.RoleNode && role != seal.RoleCoordinator && role != device.Role {
		return nil, status.Errorf(codes.InvalidArgument,
			"create token: role is %q; expected node, device or coordinator", req.Role)
	}
	if caller(ctx).Role == seal.RoleEnroller && role != device.Role {
		return nil, status.Error(codes.PermissionDenied,
			"create token: an enroller can only create device tokens; use --role device")
	}
	if req.Uses > state.MaxUses || req.Uses > 1 && role != seal.RoleNode {
		return nil, status.Errorf(codes.InvalidArgument,
			"create token: uses is %d for a %s token; expected at most %d for a node token and 1 for a "+
				"device or coordinator token",
			req.Uses, role, state.MaxUses)
	}
	reply := &choirv1.CreateTokenReply{Uses: req.Uses}
	for range max(req.Count, 1) {
		text, err := c.createToken(ctx, role, req)
		if err != nil {
			return nil, err
		}
		reply.Tokens = append(reply.Tokens, text)
	}
	reply.Token = reply.Tokens[0]
	return reply, nil
}

func (c operatorsService) createToken(ctx context.Context, role seal.Role,
	req *choirv1.CreateTokenRequest) (string, error) {
	s := c.replica.State()
	if s.Cluster == "" {
		return "", status.Error(codes.Unavailable, "create token: the federation has not been "+
			"created yet")
	}
	var addresses []string
	for _, v := range s.Coordinators {
		addresses = append(addresses, v.Address)
	}
	expires := c.deps.Now().Add(time.Duration(req.LifetimeMs) * time.Millisecond)
	holder := role
	if role == device.Role {
		holder = seal.RoleNode
	}
	token, err := seal.NewToken(holder, seal.Fingerprint(s.Root), addresses, req.Labels, expires,
		c.deps.Rand)
	if err != nil {
		return "", status.Errorf(codes.Internal, "create token: %v", err)
	}
	s.PresentRoster().PinIn(token)
	token.Officers = s.OfficerKeys()
	hash, uses := token.SecretHash(), req.Uses
	if uses == 1 {
		// The Raft log states a number of uses only for a reusable token.
		uses = 0
	}
	local := slices.DeleteFunc(slices.Clone(req.LocalNodes),
		func(name string) bool { return slices.Contains(s.Local, name) })
	err = c.proposer.Commit(ctx,
		&choirv1.Command{Body: &choirv1.Command_CreateToken{CreateToken: &choirv1.CreateToken{
			Id: token.ID, SecretHash: hash[:], ExpiresMs: token.Expires.UnixMilli(),
			Role:   string(role),
			Labels: req.Labels, Uses: uses, LocalNodes: local,
		}}}, func(s *state.State) bool {
			stored, _ := s.Token(token.ID)
			return stored.SecretHash == hash
		})
	if err != nil {
		return "", rpcError("create token", err)
	}
	return token.String(), nil
}

// ListTokens lists tokens in order of expiry, earliest first. It omits device tokens.
func (c operatorsService) ListTokens(
	_ context.Context, req *choirv1.ListTokensRequest,
) (*choirv1.ListTokensReply, error) {
	tokens := c.replica.State().Tokens
	byExpiry := func(id string) string { return fmt.Sprintf("%020d %s", tokens[id].Expires, id) }
	ids, next := paginate(slices.SortedFunc(maps.Keys(tokens),
		func(a, b string) int { return strings.Compare(byExpiry(a), byExpiry(b)) }), byExpiry, req)
	reply := &choirv1.ListTokensReply{NextPageToken: next}
	for _, id := range ids {
		t := tokens[id]
		reply.Tokens = append(reply.Tokens, &choirv1.TokenStatus{
			Id: id, Role: t.Role, Labels: t.Labels, ExpiresMs: t.Expires, UsedBy: t.Node,
			Incident: t.Incident, Revoked: t.Revoked,
			Uses: t.Uses, Admitted: t.Admitted,
		})
	}
	return reply, nil
}

// RevokeToken revokes a token, so that it can no longer be used.
func (c operatorsService) RevokeToken(
	ctx context.Context, req *choirv1.RevokeTokenRequest,
) (*choirv1.RevokeTokenReply, error) {
	s := c.replica.State()
	token, ok := s.Token(req.Id)
	switch {
	case !ok:
		return nil, status.Errorf(codes.NotFound, "token %q does not exist", req.Id)
	case !token.Revoked && token.Node != "" && s.Joins[token.Node].Token != req.Id:
		// The token has already been used, so revoking it would achieve nothing. The operator must
		// revoke the node or remove the coordinator that used it.
		return nil, status.Errorf(codes.FailedPrecondition,
			"token %s has already been used by %s %s, so revoking it would have no effect",
			req.Id, token.Role, token.Node)
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_RevokeToken{
		RevokeToken: &choirv1.RevokeToken{Id: req.Id}}}
	if err := c.proposer.Commit(ctx, cmd, nil); err != nil {
		return nil, rpcError("revoke token", err)
	}
	return &choirv1.RevokeTokenReply{}, nil
}

// ListNodes lists enrolled nodes in name order, including revoked nodes.
func (c operatorsService) ListNodes(
	ctx context.Context, req *choirv1.ListNodesRequest,
) (*choirv1.ListNodesReply, error) {
	s := c.replica.State()
	took, all, err := c.participation.Counts(s)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "list nodes: %v", err)
	}
	declined := c.excludingJobs(ctx, s)
	names, next := paginate(s.NodeNames(), nameKey, req)
	reply := &choirv1.ListNodesReply{NextPageToken: next,
		Nodes: c.nodeStatuses(ctx, s, names, modelNames(s))}
	for _, n := range reply.Nodes {
		n.TookPart, n.Rounds, n.LeftOut = took[n.Name], all[n.Name], declined[n.Name]
	}
	truncateNodes(reply, req.PageSize > 0)
	return reply, nil
}

// RevokeNode ends a node's membership.
func (c operatorsService) RevokeNode(
	ctx context.Context, req *choirv1.RevokeNodeRequest,
) (*choirv1.RevokeNodeReply, error) {
	if c.replica.State().Member(req.Name).Key == nil {
		return nil, status.Errorf(codes.NotFound, "node %q does not exist", req.Name)
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_RevokeNode{
		RevokeNode: &choirv1.RevokeNode{Name: req.Name}}}
	if err := c.proposer.Commit(ctx, cmd, nil); err != nil {
		return nil, rpcError("revoke node", err)
	}
	return &choirv1.RevokeNodeReply{}, nil
}

// RevokePerson revokes the certificate of an operator, officer or auditor.
func (c operatorsService) RevokePerson(
	ctx context.Context, req *choirv1.RevokePersonRequest,
) (*choirv1.RevokePersonReply, error) {
	fingerprint, err := hex.DecodeString(req.Fingerprint)
	if err != nil || len(fingerprint) != sha256.Size {
		return nil, status.Errorf(codes.InvalidArgument,
			"revoke person: the fingerprint is %q; expected a certificate's SHA-256 digest in hexadecimal",
			req.Fingerprint)
	}
	revoke := &choirv1.RevokePerson{Fingerprint: fingerprint, Certificate: req.Certificate}
	cmd := &choirv1.Command{Body: &choirv1.Command_RevokePerson{RevokePerson: revoke}}
	if err := c.proposer.Commit(ctx, cmd, nil); err != nil {
		return nil, rpcError("revoke person", err)
	}
	return &choirv1.RevokePersonReply{}, nil
}

// ListJoins lists the pending requests to join as a coordinator.
func (c operatorsService) ListJoins(
	context.Context, *choirv1.ListJoinsRequest,
) (*choirv1.ListJoinsReply, error) {
	reply := &choirv1.ListJoinsReply{}
	joins := c.replica.State().Joins
	for _, name := range slices.Sorted(maps.Keys(joins)) {
		j := joins[name]
		reply.Joins = append(reply.Joins, &choirv1.JoinStatus{
			Name: name, Address: j.Address, PublicKey: j.Key, IssuerKey: j.IssuerKey, TimeMs: j.Time,
		})
	}
	return reply, nil
}

// ApproveCoordinator approves a join request and adds the new coordinator to the Raft cluster.
// Being an operator is not enough for this: the request must contain the new coordinator's
// certificates, signed by the root key. The applicant must be reachable at its address.
func (c operatorsService) ApproveCoordinator(
	ctx context.Context, req *choirv1.ApproveCoordinatorRequest,
) (*choirv1.ApproveCoordinatorReply, error) {
	s := c.replica.State()
	join, asks := s.Joins[req.Name]
	if _, member := s.Coordinator(req.Name); !asks && !member {
		return nil, status.Errorf(codes.NotFound, "approve: there is no join request from coordinator %q",
			req.Name)
	}
	if err := c.checkApplicant(ctx, s, req.Name); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "approve coordinator %s: %v",
			req.Name, err)
	}
	approval := &choirv1.ApproveCoordinator{
		Name: req.Name, Chain: req.Chain, Issuer: req.Issuer, TimeMs: c.deps.Now().UnixMilli(),
		Address: join.Address, // the applicant may have corrected it since the check
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_ApproveCoordinator{ApproveCoordinator: approval}}
	if err := c.proposer.Commit(ctx, cmd, nil); err != nil {
		return nil, rpcError("approve coordinator "+req.Name, err)
	}
	return &choirv1.ApproveCoordinatorReply{}, nil
}

// RemoveCoordinator removes a voter from the cluster. It first ensures that every blob that is in
// use is stored on a majority of the remaining voters.
func (c operatorsService) RemoveCoordinator(
	ctx context.Context, req *choirv1.RemoveCoordinatorRequest,
) (*choirv1.RemoveCoordinatorReply, error) {
	s := c.replica.State()
	if _, ok := s.Coordinator(req.Name); !ok {
		return nil, status.Errorf(codes.NotFound, "remove: coordinator %q is not a voter", req.Name)
	}
	if len(s.Coordinators) == 1 {
		return nil, status.Errorf(codes.FailedPrecondition,
			"remove coordinator %s: the last coordinator cannot be removed", req.Name)
	}
	// Check that the removal is allowed before asking the coordinator to sign its consent.
	if err := s.CheckRemoval(req.Name); err != nil {
		return nil, rpcError("remove coordinator "+req.Name, err)
	}
	chain := func(s *state.State) []byte {
		v, _ := s.Coordinator(req.Name)
		return bytes.Join(v.Chain, nil)
	}
	was := chain(s)
	resignation, err := c.prepareRemoval(ctx, s, req.Name)
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "remove coordinator %s: %v", req.Name, err)
	}
	cmd := &choirv1.Command{Body: &choirv1.Command_RemoveCoordinator{
		RemoveCoordinator: &choirv1.RemoveCoordinator{Name: req.Name, Resignation: resignation}}}
	err = c.proposer.Commit(ctx, cmd,
		func(s *state.State) bool { return !bytes.Equal(chain(s), was) })
	if err != nil {
		return nil, rpcError("remove coordinator "+req.Name, err)
	}
	return &choirv1.RemoveCoordinatorReply{}, nil
}
