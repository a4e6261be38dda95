package wsconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/coder/websocket"
)

// ErrRefused means that the proxy answered the upgrade request with a lasting refusal.
var ErrRefused = errors.New("the proxy refuses WebSockets")

// Open asks the proxy at the other end of outer for a WebSocket to an address. The returned
// connection owns outer. After an error, the caller must close outer.
func Open(ctx context.Context, outer net.Conn, address string) (net.Conn, error) {
	client := &http.Client{
		Transport: &http.Transport{
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				return outer, nil
			},

			MaxResponseHeaderBytes: maxHeaderBytes,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	// The scheme is ws, because outer already provides any TLS. Proxies route by the Host header,
	// and expect it without the default port.
	target := url.URL{Scheme: "ws", Host: strings.TrimSuffix(address, ":443"), Path: Path}
	socket, reply, err := websocket.Dial(ctx, target.String(),
		&websocket.DialOptions{HTTPClient: client})
	if err == nil {
		return newStream(outer, socket), nil
	}
	if reply == nil {
		if failed, ok := errors.AsType[*url.Error](err); ok {
			err = failed.Err // The URL's scheme would suggest that TLS is missing.
		}
		return nil, fmt.Errorf("the proxy did not answer the WebSocket request: %w", err)
	}
	// The proxy chooses the text of its status line, so show only the code.
	status := strings.TrimSpace(fmt.Sprint(reply.StatusCode, " ",
		http.StatusText(reply.StatusCode)))
	if isTemporary(reply.StatusCode) {
		return nil, fmt.Errorf("the proxy cannot reach the coordinator (%s)", status)
	}
	return nil, fmt.Errorf("%w (%s); it must forward WebSocket upgrades of %s to the coordinator, "+
		"or pass TLS through", ErrRefused, status, Path)
}

func isTemporary(code int) bool {
	return code >= 500 && code != http.StatusNotImplemented ||
		code == http.StatusRequestTimeout || code == http.StatusTooManyRequests
}
