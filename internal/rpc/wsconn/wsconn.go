// Package wsconn carries a byte stream in the binary messages of a WebSocket (RFC 6455), so that
// mutual TLS can cross a proxy that ends TLS. Open and Accept upgrade the two ends of an existing
// connection. The WebSocket authenticates nobody, and no HTTP header is passed on to the caller.
package wsconn

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/coder/websocket"
)

// Path is the URL path of the upgrade request.
const Path = "/choir"

// stream is the byte stream inside a WebSocket. Addresses and deadlines are those of the outer
// connection, because the library's own deadlines close the WebSocket when they expire.
type stream struct {
	net.Conn
	socket   *websocket.Conn
	messages io.ReadWriter
}

func newStream(outer net.Conn, socket *websocket.Conn) net.Conn {
	messages := websocket.NetConn(context.Background(), socket, websocket.MessageBinary)
	return &stream{Conn: outer, socket: socket, messages: messages}
}

func (s *stream) Read(b []byte) (int, error) {
	n, err := s.messages.Read(b)
	return n, outerError(err)
}

func (s *stream) Write(b []byte) (int, error) {
	n, err := s.messages.Write(b)
	return n, outerError(err)
}

// Close skips the WebSocket's closing handshake, which would wait for a dead peer. The TLS
// connection inside marks its own end.
func (s *stream) Close() error { return s.socket.CloseNow() }

// outerError returns the outer connection's own error, because packages tls and http do not unwrap
// errors when they test for a timeout or the end of the stream.
func outerError(err error) error {
	if errors.Is(err, io.EOF) {
		return io.EOF
	}
	if cause, ok := errors.AsType[net.Error](err); ok {
		return cause
	}
	return err
}
