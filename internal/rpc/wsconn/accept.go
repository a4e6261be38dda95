package wsconn

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/coder/websocket"
)

// maxHeaderBytes limits the upgrade request and its response.
const maxHeaderBytes = 32 << 10

// Accept reads one HTTP request from outer, and upgrades it to a WebSocket. It answers only
// requests for Path. Accept has no timeout; close outer to interrupt it. The returned connection
// owns outer. After an error, the caller must close outer.
func Accept(outer net.Conn) (net.Conn, error) {
	reader := bufio.NewReader(io.LimitReader(outer, maxHeaderBytes))
	request, err := http.ReadRequest(reader)
	if err != nil {
		return nil, fmt.Errorf("read the WebSocket request: %w", err)
	}
	if request.URL.Path != Path {
		return nil, fmt.Errorf("the request is not for the path %s", Path)
	}
	reply := &response{conn: outer, reader: reader, header: http.Header{}}
	// The library refuses requests from web pages of other origins, and reads on from outer itself.
	socket, err := websocket.Accept(reply, request, nil)
	if err != nil {
		return nil, err
	}
	return newStream(outer, socket), nil
}

// response is an http.ResponseWriter for a connection's only response, which has no body.
type response struct {
	conn   net.Conn
	reader *bufio.Reader
	header http.Header
	err    error // from sending the response
}

func (r *response) Header() http.Header { return r.header }

func (r *response) Write(body []byte) (int, error) { return len(body), nil }

func (r *response) WriteHeader(code int) {
	reply := http.Response{StatusCode: code, ProtoMajor: 1, ProtoMinor: 1, Header: r.header,
		Close: code != http.StatusSwitchingProtocols}
	out := bufio.NewWriter(r.conn)
	_ = reply.Write(out) // Flush returns the same error.
	r.err = out.Flush()
}

// Hijack implements http.Hijacker.
func (r *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return r.conn, bufio.NewReadWriter(r.reader, bufio.NewWriter(r.conn)), r.err
}
