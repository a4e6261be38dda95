package rpc

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// withTimeoutMessage replaces the error of a call that reached its deadline by one that says how
// long the call waited. gRPC has several texts for this, depending on which end noticed first. The
// code stays codes.DeadlineExceeded. An error with that code that came before the deadline is the
// other end's, and stays as it is.
func withTimeoutMessage(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	deadline, bounded := ctx.Deadline()
	timeout := time.Until(deadline)
	err := call(ctx, method, req, reply, conn, opts...)
	if bounded && status.Code(err) == codes.DeadlineExceeded && !time.Now().Before(deadline) {
		return status.Errorf(codes.DeadlineExceeded, "no answer within %v",
			max(timeout.Round(100*time.Millisecond), 0))
	}
	return err
}
