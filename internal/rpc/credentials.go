package rpc

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"choir.example/internal/rpc/dialer"

	"google.golang.org/grpc/credentials"
)

// EstablishedTLS returns gRPC credentials, for a client or a server, whose connections have already
// completed their TLS handshake.
func EstablishedTLS() credentials.TransportCredentials { return establishedTLS{} }

type establishedTLS struct {
	credentials.TransportCredentials
}

func (e establishedTLS) ClientHandshake(
	_ context.Context, _ string, conn net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	return e.ServerHandshake(conn)
}

func (establishedTLS) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	tc, ok := conn.(*tls.Conn)
	if !ok {
		return nil, nil, fmt.Errorf("connection of type %T is not a TLS connection", conn)
	}
	if records, ok := tc.NetConn().(*dialer.RecordBatcher); ok {
		conn = records.Over(tc)
	}
	return conn, credentials.TLSInfo{
		State:          tc.ConnectionState(),
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

func (establishedTLS) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (e establishedTLS) Clone() credentials.TransportCredentials { return e }
