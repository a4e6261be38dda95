package rpc

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

// Errors contain the text from the server or the dialer, without gRPC's additions. Their code and
// reason are preserved.
func TestDialSpeaksPlainly(t *testing.T) {
	serverTLS, clientTLS := coordinatorTLS(t)
	wire := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(serverTLS)),
		grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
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
		conn, err := Dial("c1", c.dial, clientTLS)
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

// coordinatorTLS returns the configurations of a new federation's coordinator and of its client.
func coordinatorTLS(t *testing.T) (server, client *tls.Config) {
	root, errRoot := seal.NewRoot("shop", time.Now(), rand.Reader)
	key, errKey := seal.NewKey(rand.Reader)
	if err := errors.Join(errRoot, errKey); err != nil {
		t.Fatal(err)
	}
	chain, err := root.Certify(seal.RoleCoordinator, "c1", key.Public().(ed25519.PublicKey),
		time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	server = seal.ServerTLS(&seal.Credential{Chain: chain, Key: key},
		seal.LineageFrom(root.Certificate()), time.Now, []string{"h2"}, nil)
	return server, seal.ClientTLS(nil, root.Certificate(), time.Now, "h2", nil)
}
