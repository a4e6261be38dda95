package cluster

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"

	"choir.example/internal/rpc/dialer"
	"choir.example/internal/rpc/wsconn"
)

// tlsHandshakeRecord is the first byte that a TLS client sends.
const tlsHandshakeRecord = 22

// secure returns the caller's own TLS connection. If a proxy has ended TLS on the way, that
// connection is inside a WebSocket, which arrives over plain HTTP or over the proxy's TLS. Nothing
// that the proxy sends identifies the caller.
func (w *Wire) secure(ctx context.Context, conn net.Conn) (*tls.Conn, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, err
	}
	var outer net.Conn = &replayConn{Conn: conn, unread: first}
	if first[0] == tlsHandshakeRecord {
		tc, err := w.serveTLS(ctx, outer, &tls.Config{GetConfigForClient: w.outerTLS})
		if err != nil || !isAnonymousHTTP(tc.ConnectionState()) {
			return tc, err
		}
		outer = tc
	}
	inner, err := wsconn.Accept(outer)
	if err != nil {
		return nil, err
	}
	return w.serveTLS(ctx, inner, w.ServerTLS)
}

func (w *Wire) serveTLS(ctx context.Context, conn net.Conn, config *tls.Config) (*tls.Conn, error) {
	turns := &throttledConn{Conn: conn, cpuSlots: w.cpuSlots}
	defer turns.end()
	tc := tls.Server(&dialer.RecordBatcher{Conn: turns}, config)
	return tc, tc.HandshakeContext(ctx)
}

// outerTLS returns the configuration for a connection's first handshake. A proxy may use TLS 1.2,
// but is not asked for a certificate, so its connection can only ever carry a WebSocket.
func (w *Wire) outerTLS(hello *tls.ClientHelloInfo) (config *tls.Config, err error) {
	config = w.ServerTLS
	if config.GetConfigForClient != nil {
		config, err = config.GetConfigForClient(hello)
	}
	if err != nil || !isProxy(hello) {
		return config, err
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{ProtoHTTP},
		Certificates: config.Certificates, SessionTicketsDisabled: true}, nil
}

// isProxy reports whether a client can speak HTTP/1.1 and is not the console, which offers only
// that protocol and TLS 1.3.
func isProxy(hello *tls.ClientHelloInfo) bool {
	if slices.Equal(hello.SupportedProtos, []string{ProtoHTTP}) {
		return !slices.Contains(hello.SupportedVersions, tls.VersionTLS13)
	}
	return len(hello.SupportedProtos) == 0 || slices.Contains(hello.SupportedProtos, ProtoHTTP)
}

func isAnonymousHTTP(cs tls.ConnectionState) bool {
	return len(cs.PeerCertificates) == 0 &&
		(cs.NegotiatedProtocol == "" || cs.NegotiatedProtocol == ProtoHTTP)
}

// replayConn is a connection whose first bytes have been inspected, and are read again.
type replayConn struct {
	net.Conn
	unread []byte
}

func (c *replayConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
