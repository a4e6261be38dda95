package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// withTimeoutMessage is an interceptor that replaces the error of a timed-out call with one that
// states how long the call waited. gRPC's own message varies, depending on which side noticed the
// deadline first. The code remains codes.DeadlineExceeded. If that code arrives before the
// deadline, the error came from the server and is left unchanged.
func withTimeoutMessage(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	deadline, bounded := ctx.Deadline()
	timeout := time.Until(deadline)
	err := call(ctx, method, req, reply, conn, opts...)
	if bounded && status.Code(err) == codes.DeadlineExceeded && !time.Now().Before(deadline) {
		return status.Errorf(codes.DeadlineExceeded, "no response within %v",
			max(timeout.Round(100*time.Millisecond), 0))
	}
	return err
}
