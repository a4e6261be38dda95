// Package dialer opens every connection to a coordinator: those of nodes, commands, the console and
// other coordinators. TLS connects and authenticates; TCP is its usual transport.
//
// A proxy or ingress may end TLS on the way. TLS then connects again, checks the proxy against the
// system's certificates, and runs the same mutual TLS inside a WebSocket. The outer connection
// grants nothing. No route is remembered, so a change in the network needs no restart.
//
// TCP uses the HTTP proxy that the usual environment variable names:
// HTTPS_PROXY=http://user:password@proxy.example:3128. NO_PROXY lists hosts and networks to reach
// directly, and loopback addresses are always reached directly. The proxy must allow CONNECT to the
// coordinator's port.
package dialer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"choir.example/internal/rpc/wsconn"
	"choir.example/privacy/seal"
)

// Transport opens a connection without TLS to an address.
type Transport = func(ctx context.Context, address string) (net.Conn, error)

// ErrUntrustedProxy means that a proxy ends TLS with a certificate that the system rejects.
var ErrUntrustedProxy = errors.New("a proxy or another service answers with an untrusted " +
	"certificate")

// errNoProxy means that the alert that suggested a proxy came from a coordinator.
var errNoProxy = errors.New("the server is a coordinator")

// IsBlocked reports whether an error of TLS lasts until someone configures the proxy or trusts it.
func IsBlocked(err error) bool {
	return errors.Is(err, ErrUntrustedProxy) || errors.Is(err, wsconn.ErrRefused)
}

// TLS connects to the coordinator at an address, and completes the handshake of config. It sends
// the address's host name (SNI). config.VerifyConnection never sees a proxy's certificate. TLS may
// call transport twice; the result then uses the second connection.
func TLS(
	ctx context.Context, transport Transport, address string, config *tls.Config,
) (*tls.Conn, error) {
	return route{transport: transport, address: address}.connect(ctx, config)
}

// route is the way to one coordinator.
type route struct {
	transport  Transport
	address    string
	proxyRoots *x509.CertPool // nil means the system's
}

func (r route) connect(ctx context.Context, config *tls.Config) (*tls.Conn, error) {
	raw, err := r.transport(ctx, r.address)
	if err != nil {
		return nil, err
	}
	conn, directErr := r.handshake(ctx, raw, config)
	if !metProxy(directErr) {
		return conn, directErr
	}
	tunnel, err := r.openWebSocket(ctx)
	if errors.Is(err, errNoProxy) {
		return nil, directErr
	}
	if err != nil {
		return nil, err
	}
	return r.handshake(ctx, tunnel, config)
}

// handshake runs the coordinator's TLS over a connection, which it closes after an error.
func (r route) handshake(ctx context.Context, raw net.Conn, config *tls.Config) (*tls.Conn, error) {
	own := config.Clone()
	own.ServerName = r.host()
	own.VerifyConnection = func(cs tls.ConnectionState) error {
		if seal.Intercepted(cs) {
			return seal.ErrIntercepted
		}
		return config.VerifyConnection(cs)
	}
	conn := tls.Client(&RecordBatcher{Conn: raw}, own)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, err
	}
	return conn, nil
}

// metProxy reports whether a handshake reached a TLS server that is no coordinator. Such a server
// shows another kind of certificate, or sends an alert because it lacks TLS 1.3 or the application
// protocol. A coordinator's alert about a client's certificate arrives only after the handshake.
func metProxy(err error) bool {
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error" || errors.Is(err, seal.ErrIntercepted)
}

// openWebSocket connects to the proxy as an ordinary HTTPS client, without a client certificate.
func (r route) openWebSocket(ctx context.Context) (net.Conn, error) {
	raw, err := r.transport(ctx, r.address)
	if err != nil {
		return nil, err
	}
	outer := tls.Client(raw, &tls.Config{ServerName: r.host(), RootCAs: r.proxyRoots,
		MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}})
	if err := outer.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, explainOuter(err)
	}
	tunnel, err := wsconn.Open(ctx, outer, r.address)
	if err != nil {
		_ = raw.Close()
	}
	return tunnel, err
}

// explainOuter names the cause of a failed handshake with a proxy.
func explainOuter(err error) error {
	rejected, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		return fmt.Errorf("connect to the proxy that ends TLS: %w", err)
	}
	if !seal.Intercepted(tls.ConnectionState{PeerCertificates: rejected.UnverifiedCertificates}) {
		return errNoProxy
	}
	return fmt.Errorf("%w (%w); check the address, or add the proxy's certificate authority to "+
		"the system's certificates or SSL_CERT_FILE", ErrUntrustedProxy, rejected.Err)
}

func (r route) host() string {
	host, _, err := net.SplitHostPort(r.address)
	if err != nil {
		return r.address // an in-memory network's address has no port
	}
	return host
}
