package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
)

// ErrClosed means that a server with a valid certificate closed the connection without responding.
// With TLS 1.3 this is how a client learns that the server rejected its certificate, because the
// client has already finished its side of the handshake by then.
var ErrClosed = errors.New("the server closed the connection")

// NoResponseError is the error of a call that received no response from a server. It carries the
// gRPC status code. Depending on the cause, it wraps ErrClosed, the error from verifying the
// server's certificate, or a proxy's lasting refusal. After a network failure it wraps no error.
type NoResponseError struct {
	status *status.Status
	cause  error
}

func (u *NoResponseError) Error() string { return u.status.Message() }

// GRPCStatus returns gRPC's status.
func (u *NoResponseError) GRPCStatus() *status.Status { return u.status }

// Unwrap returns the cause, or nil after a network failure.
func (u *NoResponseError) Unwrap() error { return u.cause }

// DialOnce is like Dial, for a connection that carries only one call or stream at a time. If no
// server responds, the call returns a *NoResponseError. This lets callers inspect the cause, which
// gRPC itself reports only as text.
func DialOnce(address string, dial Dialer, config *tls.Config,
	options ...grpc.DialOption) (*grpc.ClientConn, error) {
	o := &callTracker{}
	return Dial(address, dial, o.wrapTLS(config), append(options, grpc.WithStatsHandler(o),
		grpc.WithChainUnaryInterceptor(o.unary), grpc.WithChainStreamInterceptor(o.stream))...)
}

// callTracker records how far the current call progressed.
type callTracker struct {
	mu sync.Mutex // guards the fields below
	// cause is the error to report if the server does not respond. It is the certificate's
	// verification error, or ErrClosed if the certificate was valid, or nil if no certificate has
	// been seen.
	cause     error
	gotStatus bool // the call's status came from the server
}

// wrapTLS returns a copy of config that also records whether the server's certificate was valid.
func (o *callTracker) wrapTLS(config *tls.Config) *tls.Config {
	config = config.Clone()
	verify := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		err := verify(cs)
		o.mu.Lock()
		defer o.mu.Unlock()
		o.cause = err
		if err == nil {
			// The certificate is valid. If the call still gets no response, report that the server
			// closed the connection.
			o.cause = ErrClosed
		}
		return err
	}
	return config
}

// HandleRPC records the arrival of the server's status, which ends its response. This method and
// the next three implement stats.Handler.
func (o *callTracker) HandleRPC(_ context.Context, event stats.RPCStats) {
	if _, ok := event.(*stats.InTrailer); ok {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.gotStatus = true
	}
}

// TagRPC does nothing.
func (*callTracker) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

// TagConn does nothing.
func (*callTracker) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return ctx
}

// HandleConn does nothing.
func (*callTracker) HandleConn(context.Context, stats.ConnStats) {}

// begin resets the tracker for a new call.
func (o *callTracker) begin() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.gotStatus = false
}

func (o *callTracker) unary(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, call grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	o.begin()
	return o.explain(call(ctx, method, req, reply, conn, opts...))
}

func (o *callTracker) stream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	o.begin()
	s, err := open(ctx, desc, conn, method, opts...)
	if err != nil {
		return nil, o.explain(err)
	}
	return &explainedStream{s, o}, nil
}

// explainedStream is a client stream that returns a *NoResponseError when receiving fails without a
// response from the server.
type explainedStream struct {
	grpc.ClientStream
	call *callTracker
}

func (s *explainedStream) RecvMsg(m any) error { return s.call.explain(s.ClientStream.RecvMsg(m)) }

// explain converts an error that did not come from the server into a *NoResponseError.
func (o *callTracker) explain(err error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil || errors.Is(err, io.EOF) || o.gotStatus {
		return err
	}
	return &NoResponseError{status.Convert(err), o.cause}
}
