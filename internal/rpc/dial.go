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

// Dial returns a client's connection. It connects only when a call is made. Errors of calls have
// the text of the server, or say what went wrong on the way to it, without what gRPC adds to them.
// Code and reason stay.
func Dial(address string, dial Dialer, config *tls.Config,
	options ...grpc.DialOption) (*grpc.ClientConn, error) {
	c := &connector{}
	return grpc.NewClient("passthrough:///"+address, append([]grpc.DialOption{
		grpc.WithChainUnaryInterceptor(c.unary, patient), grpc.WithChainStreamInterceptor(c.stream),
		grpc.WithContextDialer(c.watch(dial)),
		grpc.WithTransportCredentials(handshakes{credentials.NewTLS(config), c}),
	}, options...)...)
}

// connector records why the last attempt to connect failed, because gRPC's errors have only its own
// text about it.
type connector struct {
	mu      sync.Mutex // guards failure
	failure error      // nil if it succeeded
}

func (c *connector) note(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = err
}

// watch returns a dialer that also records why it failed.
func (c *connector) watch(dial Dialer) Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			c.note(err)
		}
		return conn, err
	}
}

// handshakes records in a connector how each TLS handshake ended.
type handshakes struct {
	credentials.TransportCredentials
	connector *connector
}

// ClientHandshake does the TLS handshake.
func (h handshakes) ClientHandshake(ctx context.Context, authority string,
	raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	records := &Records{Conn: raw}
	conn, info, err := h.TransportCredentials.ClientHandshake(ctx, authority, records)
	h.connector.note(err)
	if err != nil {
		return nil, nil, err
	}
	return records.Over(conn), info, nil
}

// Clone returns a copy for another connection of the same client.
func (h handshakes) Clone() credentials.TransportCredentials {
	return handshakes{h.TransportCredentials.Clone(), h.connector}
}

// plain replaces gRPC's text in a call's error by the cause.
func (c *connector) plain(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err // such as io.EOF
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure != nil && s.Code() == codes.Unavailable {
		s = status.New(codes.Unavailable, c.failure.Error())
	}
	if u := (*Unanswered)(nil); errors.As(err, &u) {
		return &Unanswered{s, u.why}
	}
	return said{s}
}

func (c *connector) unary(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn,
	call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return c.plain(call(ctx, method, req, reply, conn, opts...))
}

func (c *connector) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn,
	method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, conn, method, opts...)
	if err != nil {
		return nil, c.plain(err)
	}
	return &plainStream{s, c}, nil
}

// plainStream is a stream whose errors go through plain.
type plainStream struct {
	grpc.ClientStream
	connector *connector
}

func (s *plainStream) SendMsg(m any) error { return s.connector.plain(s.ClientStream.SendMsg(m)) }
func (s *plainStream) RecvMsg(m any) error { return s.connector.plain(s.ClientStream.RecvMsg(m)) }
