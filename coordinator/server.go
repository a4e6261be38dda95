package coordinator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/reasons"
	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// server creates the gRPC server and registers all services.
func (c *Coordinator) server() *grpc.Server {
	s := grpc.NewServer(append(rpc.ServerOptions(),
		grpc.Creds(c.wire.ServerCredentials()),
		grpc.UnaryInterceptor(c.authoriseUnary), grpc.StreamInterceptor(c.authoriseStream),
		grpc.MaxConcurrentStreams(256), grpc.WaitForHandlers(true),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 30 * time.Second,
			PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 2 * time.Minute,
			Timeout: 20 * time.Second}),
	)...)
	choirv1.RegisterEnrolmentServer(s, enrolmentService{Coordinator: c})
	heads := newHeadsService(c)
	choirv1.RegisterHeadsServer(s, heads)
	choirv1.RegisterNodesServer(s, nodesService{Coordinator: c, heads: heads})
	choirv1.RegisterMaskingServer(s, maskingService{Coordinator: c})
	choirv1.RegisterReplacementsServer(s, replacementsService{Coordinator: c})
	choirv1.RegisterSuccessionsServer(s, successionsService{Coordinator: c})
	choirv1.RegisterRelaysServer(s, relaysService{Coordinator: c})
	choirv1.RegisterOperatorsServer(s, operatorsService{Coordinator: c})
	choirv1.RegisterUpkeepServer(s, upkeepService{Coordinator: c})
	choirv1.RegisterOfficersServer(s, officersService{Coordinator: c})
	choirv1.RegisterQueriesServer(s, queriesService{Coordinator: c})
	choirv1.RegisterLineageServer(s, &lineageService{Coordinator: c})
	choirv1.RegisterTableOffersServer(s, tableOffersService{Coordinator: c})
	choirv1.RegisterMonitoringServer(s, monitoringService{Coordinator: c})
	choirv1.RegisterOrdersServer(s, ordersService{Coordinator: c})
	choirv1.RegisterRolloutsServer(s, rolloutsService{Coordinator: c})
	choirv1.RegisterEncodersServer(s, encodersService{Coordinator: c})
	choirv1.RegisterRestorationsServer(s, restorationsService{Coordinator: c})
	choirv1.RegisterWithdrawalsServer(s, withdrawalsService{Coordinator: c})
	choirv1.RegisterMovesServer(s, movesService{Coordinator: c})
	choirv1.RegisterRostersServer(s, rostersService{Coordinator: c})
	choirv1.RegisterPeersServer(s, peersService{Coordinator: c})
	return s
}

// identityKey is the context key of the caller's identity.
type identityKey struct{}

// caller returns the caller's identity. The role is RoleNone if the caller presented no
// certificate.
func caller(ctx context.Context) seal.Identity {
	id, _ := ctx.Value(identityKey{}).(seal.Identity)
	return id
}

// authorise adds the caller's identity to the context, or rejects the call. The TLS handshake has
// already verified the certificate. Revocation is checked again here, because connections are
// long-lived.
func (c *Coordinator) authorise(ctx context.Context, method string) (context.Context, error) {
	id := seal.Identity{Role: seal.RoleNone}
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok && len(info.State.PeerCertificates) > 0 {
			var err error
			if id, err = c.identify(info.State); err != nil {
				return nil, status.Errorf(codes.Unauthenticated, "verify certificate: %v", err)
			}
			if err := c.admitReplayed(ctx, id); err != nil {
				return nil, err
			}
		}
	}
	if !allowed(method, id.Role) {
		return nil, rpc.Error(codes.PermissionDenied,
			reasons.New(reasons.WrongRole, cluster.CallerName(id), method))
	}
	if slices.Contains(readers, id.Role) || id.Role == seal.RoleEnroller {
		ctx = cluster.WithPerson(ctx, id)
	}
	return context.WithValue(ctx, identityKey{}, id), nil
}

// admitReplayed is like admit but returns a gRPC status error.
//
// Just after startup, the Raft log is still being replayed, so a valid node or officer may be
// missing from the state. admitReplayed therefore waits for the replay to finish before it rejects
// such a caller. If the wait fails, it returns Unavailable, which makes the client try another
// coordinator.
func (c *Coordinator) admitReplayed(ctx context.Context, id seal.Identity) error {
	early := c.mayBeUnapplied(id)
	err := c.admit(id)
	if err != nil && early {
		if staleErr := c.freshness.checkReplayed(ctx); staleErr != nil && c.mayBeUnapplied(id) {
			return status.Errorf(codes.Unavailable, "%v", staleErr)
		}
		err = c.admit(id)
	}
	if err != nil {
		return status.Errorf(codes.Unauthenticated, "%v", err)
	}
	return nil
}

// mayBeUnapplied reports whether the caller `id` may be valid even if the replicated state does not
// list it yet. This can happen to a node or an officer while this coordinator is still replaying
// the Raft log after startup.
func (c *Coordinator) mayBeUnapplied(id seal.Identity) bool {
	return (id.Role == seal.RoleNode || id.Role == seal.RoleOfficer) &&
		c.freshness.firstFreshState() == nil
}

func (c *Coordinator) authoriseUnary(
	ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler,
) (any, error) {
	ctx, err := c.authorise(ctx, info.FullMethod)
	if err != nil {
		return nil, err
	}
	leave, err := c.admitCall(ctx, info.FullMethod)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := c.requireFresh(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	reply, err := next(ctx, req)
	c.countCall(ctx, req, reply)
	return reply, err
}

func (c *Coordinator) authoriseStream(
	srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler,
) error {
	ctx, err := c.authorise(ss.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	leave, err := c.admitCall(ctx, info.FullMethod)
	if err != nil {
		return err
	}
	defer leave()
	if err := c.requireFresh(ctx, info.FullMethod); err != nil {
		return err
	}
	return next(srv, c.countStream(&identifiedStream{ss, ctx}))
}

// requireFresh rejects a call if this coordinator's state may be too far out of date for the
// method, or is below the protocol floor. The checks may wait for new log entries to be applied.
// These entries could revoke the caller, so requireFresh then checks the caller's membership again.
func (c *Coordinator) requireFresh(ctx context.Context, method string) error {
	if err := c.freshness.require(ctx, calls[method].fresh); err != nil {
		return err
	}
	if err := c.requireFloor(ctx, method); err != nil {
		return err
	}
	id := caller(ctx)
	if id.Role == seal.RoleNone {
		return nil
	}
	if err := c.admit(id); err != nil {
		return status.Errorf(codes.Unauthenticated, "%v", err)
	}
	return nil
}

// identifiedStream is a server stream whose context carries the caller's identity.
type identifiedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s *identifiedStream) Context() context.Context { return s.ctx }

// rpcError converts a command's error to a gRPC status error. The first argument names the failed
// action and becomes the message's prefix. This is the only place where such errors are mapped to
// gRPC codes.
func rpcError(doing string, err error) error {
	code := codes.Unavailable
	switch {
	case errors.Is(err, state.ErrToken):
		code = codes.PermissionDenied
	case errors.Is(err, state.ErrExists):
		code = codes.AlreadyExists
	case errors.Is(err, state.ErrStale), errors.Is(err, state.ErrCohort),
		errors.Is(err, state.ErrBudget), errors.Is(err, state.ErrState),
		errors.Is(err, state.ErrProtocol):
		code = codes.FailedPrecondition
	case cluster.IsRefusal(err):
		code = codes.InvalidArgument
	}
	if errors.Is(err, state.ErrState) || strings.HasPrefix(err.Error(), doing) {
		// The error already says which action failed, so add no prefix. Also remove ErrState's
		// generic text if a more specific reason follows it.
		return status.Error(code, strings.Replace(err.Error(), state.ErrState.Error()+": ", "", 1))
	}
	return status.Errorf(code, "%s: %v", doing, err)
}
