package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

// Errors contain the text from the server or the dialer, without gRPC's additions. Their code and
// reason are preserved.
func TestDialSpeaksPlainly(t *testing.T) {
	wire, server := bufconn.Listen(1<<16),
		grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
			return WithReason(status.Error(codes.NotFound, "there is no such job"), NoRounds)
		}))
	choirv1.RegisterEnrolmentServer(server,
		silent{says: WithReason(status.Error(codes.AlreadyExists, "node n1 exists"), NoRounds)})
	go func() { _ = server.Serve(wire) }()
	defer server.Stop()
	for _, c := range []struct {
		dial           Dialer
		unary, stream  string
		reason         string
		unaryIs, isToo codes.Code
	}{
		{func(context.Context, string) (net.Conn, error) { return wire.Dial() }, "node n1 exists",
			"there is no such job", NoRounds, codes.AlreadyExists, codes.NotFound},
		{func(context.Context, string) (net.Conn, error) { return nil, errors.New("the cable is out") },
			"the cable is out", "the cable is out", "", codes.Unavailable, codes.Unavailable},
	} {
		conn, err := Dial("c1", c.dial, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, unary := choirv1.NewEnrolmentClient(conn).Enrol(t.Context(), &choirv1.EnrolRequest{})
		stream, streamed := choirv1.NewOperatorsClient(conn).GetBundle(t.Context(),
			&choirv1.BundleRequest{})
		if streamed == nil {
			_, streamed = stream.Recv()
		}
		if unary.Error() != c.unary || status.Code(unary) != c.unaryIs || Reason(unary) != c.reason {
			t.Errorf("%v (%v, %q), want %s", unary, status.Code(unary), Reason(unary), c.unary)
		}
		if streamed.Error() != c.stream || status.Code(streamed) != c.isToo ||
			Reason(streamed) != c.reason {
			t.Errorf("%v (%v, %q), want %s", streamed, status.Code(streamed), Reason(streamed), c.stream)
		}
	}
	if c := (&dialRecorder{}); c.withCause(io.EOF) != io.EOF || c.withCause(nil) != nil {
		t.Error("the end of a stream became an error, or none did")
	}
}
