package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"choir.example/internal/rpc/dialer"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Dialer opens a connection without TLS to an address.
type Dialer = dialer.Transport

// Dial returns a gRPC client connection, which connects on first use. The error of a failed call
// contains only the server's message or the underlying connection error, without gRPC's additional
// text. The status code and reason are preserved.
func Dial(address string, dial Dialer, config *tls.Config,
	options ...grpc.DialOption) (*grpc.ClientConn, error) {
	c := &dialRecorder{}
	return grpc.NewClient("passthrough:///"+address, append([]grpc.DialOption{
		grpc.WithChainUnaryInterceptor(c.unary, withTimeoutMessage),
		grpc.WithChainStreamInterceptor(c.stream),
		grpc.WithContextDialer(c.connect(dial, config)),
		grpc.WithTransportCredentials(EstablishedTLS()),
	}, options...)...)
}

// dialRecorder records the error of the last connection attempt, because gRPC reports that error
// only as part of its own message text.
type dialRecorder struct {
	mu      sync.Mutex // guards failure
	failure error      // nil if the last attempt succeeded
}

func (c *dialRecorder) record(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = err
}

// connect returns a gRPC dialer that completes the TLS handshake and records the result.
func (c *dialRecorder) connect(dial Dialer, config *tls.Config) Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dialer.TLS(ctx, dial, address, config)
		c.record(err)
		if err != nil {
			return nil, err
		}
		return conn, nil
	}
}

// withCause removes gRPC's additional text from a call's error. If the connection failed, it uses
// the recorded connection error as the message.
func (c *dialRecorder) withCause(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err // There is no gRPC text to remove: err is nil or an ordinary error such as io.EOF.
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure != nil && s.Code() == codes.Unavailable {
		s = status.New(codes.Unavailable, c.failure.Error())
	}
	if u := (*NoResponseError)(nil); errors.As(err, &u) {
		if dialer.IsBlocked(c.failure) {
			return &NoResponseError{s, c.failure}
		}
		return &NoResponseError{s, u.cause}
	}
	return remoteError{s}
}

func (c *dialRecorder) unary(ctx context.Context, method string, req, reply any,
	conn *grpc.ClientConn,
	call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return c.withCause(call(ctx, method, req, reply, conn, opts...))
}

func (c *dialRecorder) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn,
	method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, conn, method, opts...)
	if err != nil {
		return nil, c.withCause(err)
	}
	return &causeStream{s, c}, nil
}

// causeStream is a client stream that removes gRPC's additional text from its errors. If the
// connection failed, the errors report the cause of that failure.
type causeStream struct {
	grpc.ClientStream
	connector *dialRecorder
}

func (s *causeStream) SendMsg(m any) error {
	return s.connector.withCause(s.ClientStream.SendMsg(m))
}
func (s *causeStream) RecvMsg(m any) error {
	return s.connector.withCause(s.ClientStream.RecvMsg(m))
}
