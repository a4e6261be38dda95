package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

// Dialer connects to an address.
type Dialer = func(ctx context.Context, address string) (net.Conn, error)

// Dial returns a gRPC client connection, which connects on first use. The error of a failed call
// contains only the server's message or the underlying connection error, without gRPC's additional
// text. The status code and reason are preserved.
func Dial(address string, dial Dialer, config *tls.Config,
	options ...grpc.DialOption) (*grpc.ClientConn, error) {
	c := &dialRecorder{}
	return grpc.NewClient("passthrough:///"+address, append([]grpc.DialOption{
		grpc.WithChainUnaryInterceptor(c.unary, withTimeoutMessage),
		grpc.WithChainStreamInterceptor(c.stream),
		grpc.WithContextDialer(c.watch(dial)),
		grpc.WithTransportCredentials(recordingCredentials{credentials.NewTLS(config), c}),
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

// watch wraps dial so that its errors are recorded.
func (c *dialRecorder) watch(dial Dialer) Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			c.record(err)
		}
		return conn, err
	}
}

// recordingCredentials records the result of each TLS handshake in a dialRecorder.
type recordingCredentials struct {
	credentials.TransportCredentials
	connector *dialRecorder
}

// ClientHandshake performs the TLS handshake and records its result.
func (h recordingCredentials) ClientHandshake(ctx context.Context, authority string,
	raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	records := &RecordBatcher{Conn: raw}
	conn, info, err := h.TransportCredentials.ClientHandshake(ctx, authority, records)
	h.connector.record(err)
	if err != nil {
		return nil, nil, err
	}
	return records.Over(conn), info, nil
}

// Clone returns a copy for another connection of the same client.
func (h recordingCredentials) Clone() credentials.TransportCredentials {
	return recordingCredentials{h.TransportCredentials.Clone(), h.connector}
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
