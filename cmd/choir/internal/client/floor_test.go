package client

import (
	"errors"
	"strings"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// speaking mocks a federation whose version in force is `agreed`. Coordinator c1 is current, c2
// supports the version `second`, and c3 does not respond.
func speaking(agreed, second uint32) func(any, grpc.ServerStream) error {
	return func(_ any, s grpc.ServerStream) error {
		if err := s.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		switch method, _ := grpc.MethodFromServerStream(s); method {
		case choirv1.Officers_GetPolicy_FullMethodName:
			if agreed == 0 {
				return status.Error(codes.Unimplemented, "unknown service")
			}
			return s.SendMsg(&choirv1.Policy{Protocol: agreed})
		case choirv1.Operators_GetStatus_FullMethodName:
			return s.SendMsg(&choirv1.StatusReply{Protocol: agreed, Replicas: []*choirv1.ReplicaStatus{
				{Name: "c1", Applied: 9, Protocol: protocol.Current},
				{Name: "c2", Applied: 9, Protocol: second}, {Name: "c3"}}})
		}
		return s.SendMsg(&emptypb.Empty{})
	}
}

func TestCommandsRefuseCoordinatorsBelowTheFloor(t *testing.T) {
	shop := newTestRoot(t)
	for name, c := range map[string]struct {
		agreed, second uint32
		refused        bool
	}{
		"version 1":       {0, 0, true},
		"below the floor": {protocol.Floor - 1, protocol.Floor - 1, true},
		"at the floor":    {protocol.Floor, protocol.Floor, false},
		"not yet adopted": {protocol.Oldest, protocol.Current, false},
	} {
		f := shop.Person(t, []string{shop.serveBy(t, nil, speaking(c.agreed, c.second))})
		_, unary := f.Operators().SubmitJob(t.Context(), &choirv1.SubmitJobRequest{})
		stream, streamed := f.Operators().GetBundle(t.Context(), &choirv1.BundleRequest{})
		if streamed == nil {
			_, streamed = stream.Recv()
		}
		for _, err := range []error{Explain(unary), Explain(streamed)} {
			hinted, ok := errors.AsType[*usererr.Hinted](err)
			named := ok && strings.HasSuffix(hinted.Hint, "upgrade choir on these coordinators: c2")
			if named != c.refused || (err != nil) != c.refused {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := f.Operators().GetStatus(t.Context(), &choirv1.StatusRequest{}); err != nil {
			t.Errorf("%s: status: %v", name, err)
		}
	}
}

// straddling mocks a coordinator that withholds the policy, reports the status s, and leaves other
// calls to `rest`.
func straddling(
	s *choirv1.StatusReply, rest func(any, grpc.ServerStream) error,
) func(any, grpc.ServerStream) error {
	return func(server any, stream grpc.ServerStream) error {
		switch method, _ := grpc.MethodFromServerStream(stream); method {
		case choirv1.Officers_GetPolicy_FullMethodName:
			return status.Error(codes.DeadlineExceeded, "no reply in time")
		case choirv1.Operators_GetStatus_FullMethodName:
			return stream.SendMsg(s)
		}
		return rest(server, stream)
	}
}

func TestAnUnansweredProbeDoesNotPassTheFloor(t *testing.T) {
	const old = protocol.Floor - 1
	shop := newTestRoot(t)
	withSecond := func(version uint32, unconfirmed string) *choirv1.StatusReply {
		return &choirv1.StatusReply{Protocol: old, Unconfirmed: unconfirmed,
			Replicas: []*choirv1.ReplicaStatus{{Name: "c2", Applied: 9, Protocol: version}}}
	}
	serving := speaking(old, old)
	unavailable := func(any, grpc.ServerStream) error {
		return status.Error(codes.Unavailable, "not ready")
	}
	for name, c := range map[string]struct {
		first   func(any, grpc.ServerStream) error
		refused bool
	}{
		"the status names an old one":  {straddling(withSecond(old, ""), serving), true},
		"the call fails over to it":    {straddling(&choirv1.StatusReply{}, unavailable), true},
		"the last release is starting": {straddling(withSecond(protocol.Floor, "lags"), serving), false},
	} {
		f := shop.Person(t, []string{shop.serveBy(t, nil, c.first), shop.serveBy(t, nil, serving)})
		_, err := f.Operators().SubmitJob(t.Context(), &choirv1.SubmitJobRequest{})
		hinted, ok := errors.AsType[*usererr.Hinted](Explain(err))
		named := ok && strings.HasSuffix(hinted.Hint, "upgrade choir on these coordinators: c2")
		if named != c.refused || (err != nil) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
