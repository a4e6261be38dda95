package dialer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

// TCP opens a TCP connection to an address. If the environment specifies a proxy for that address,
// TCP connects through the proxy and lets the proxy resolve the host name.
func TCP(ctx context.Context, address string) (net.Conn, error) {
	proxy, err := proxyFor(address)
	if err != nil {
		return nil, fmt.Errorf("find the proxy for %s: %w", address, err)
	}
	if proxy == nil {
		return Direct(ctx, address)
	}
	conn, err := dialProxy(ctx, proxy)
	if err != nil {
		return nil, fmt.Errorf("connect to proxy %s: %w", proxy.Host, err)
	}
	if err := connect(ctx, conn, proxy, address); err != nil {
		return nil, errors.Join(fmt.Errorf("connect to %s through proxy %s: %w",
			address, proxy.Host, err), conn.Close())
	}
	return conn, nil
}

// Direct opens a TCP connection to an address, and ignores the environment's proxy.
func Direct(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// dialProxy connects to the proxy itself.
func dialProxy(ctx context.Context, proxy *url.URL) (net.Conn, error) {
	port := proxy.Port()
	switch {
	case port == "" && proxy.Scheme == "https":
		port = "443"
	case port == "":
		port = "80"
	}
	address := net.JoinHostPort(proxy.Hostname(), port)
	if proxy.Scheme == "https" {
		return new(tls.Dialer).DialContext(ctx, "tcp", address)
	}
	return Direct(ctx, address)
}

// connect sends a CONNECT request for an address to the proxy. After it succeeds, conn is a tunnel
// to that address.
func connect(ctx context.Context, conn net.Conn, proxy *url.URL, address string) error {
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(interrupted)
		_ = conn.SetDeadline(time.Unix(1, 0))
	})
	err := sendConnect(conn, proxy, address)
	if !stop() {
		<-interrupted
		return ctx.Err()
	}
	return err
}

func sendConnect(conn net.Conn, proxy *url.URL, address string) error {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address,
		Header: http.Header{}}
	if u := proxy.User; u != nil {
		password, _ := u.Password()
		credentials := &http.Request{Header: http.Header{}}
		credentials.SetBasicAuth(u.Username(), password)
		req.Header.Set("Proxy-Authorization", credentials.Header.Get("Authorization"))
	}
	if err := req.Write(conn); err != nil {
		return err
	}
	reader := bufio.NewReader(io.LimitReader(conn, 64<<10))
	reply, err := http.ReadResponse(reader, req)
	switch {
	case err != nil:
		return err
	case reply.StatusCode == http.StatusProxyAuthRequired:
		return errors.New("the proxy requires a user name and password; set " +
			"HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT")
	case reply.StatusCode != http.StatusOK:
		return fmt.Errorf("the proxy responded with %q; check that it allows CONNECT to this port",
			reply.Status)
	// More bytes arrived after the proxy's response. They cannot come from the coordinator, because
	// a TLS server sends nothing until the client has started the handshake.
	case reader.Buffered() > 0:
		return errors.New("the proxy sent unexpected data after its response to CONNECT")
	}
	return nil
}
