package rpc

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

// silent is a server that waits until a call's deadline, and then returns its own error or nothing.
type silent struct {
	choirv1.UnimplementedEnrolmentServer
	says error
}

func (s silent) Enrol(ctx context.Context, _ *choirv1.EnrolRequest) (*choirv1.EnrolReply, error) {
	if s.says == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return nil, s.says
}

// Whichever side first notices that a deadline has passed, the error states how long the caller
// waited.
func TestPatience(t *testing.T) {
	const within = 15 * time.Second
	for name, c := range map[string]struct {
		says, dial error
		code       codes.Code
		want       string
	}{
		"silence": {nil, nil, codes.DeadlineExceeded, "no response within 15s"},
		"own words": {status.Error(codes.DeadlineExceeded, "nothing came for 2s"), nil,
			codes.DeadlineExceeded, "nothing came for 2s"},
		"another code": {status.Error(codes.NotFound, "context deadline exceeded"), nil, codes.NotFound,
			"context deadline exceeded"},
		"no connection": {nil, errors.New("the cable is out"), codes.DeadlineExceeded,
			"no response within 15s"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				serverTLS, clientTLS := coordinatorTLS(t)
				wire := bufconn.Listen(1 << 16)
				server := grpc.NewServer(grpc.Creds(credentials.NewTLS(serverTLS)))
				choirv1.RegisterEnrolmentServer(server, silent{says: c.says})
				go func() { _ = server.Serve(wire) }()
				defer server.Stop()
				conn, err := Dial("c1", func(context.Context, string) (net.Conn, error) {
					if c.dial != nil {
						return nil, c.dial
					}
					return wire.Dial()
				}, clientTLS, append(ClientOptions(),
					grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))...)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				ctx, cancel := context.WithTimeout(t.Context(), within)
				defer cancel()
				_, err = choirv1.NewEnrolmentClient(conn).Enrol(ctx, &choirv1.EnrolRequest{})
				if s := status.Convert(err); s.Code() != c.code || !strings.Contains(s.Message(), c.want) {
					t.Errorf("%v, want %v and %q", err, c.code, c.want)
				}
			})
		})
	}
}
