package client

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

// A command that is waiting for a coordinator reports this after two seconds, then every ten
// seconds.
func TestWaitingIsReported(t *testing.T) {
	for wait, lines := range map[time.Duration]int{time.Second: 0, 3 * time.Second: 1,
		11 * time.Second: 1, 30 * time.Second: 3} {
		synctest.Test(t, func(t *testing.T) {
			var stopped strings.Builder
			done := reportWaiting(&stopped, "127.0.0.1:7101")
			time.Sleep(wait) // advances the fake clock
			done()
			if n := strings.Count(stopped.String(), "still waiting for a response from "+
				"127.0.0.1:7101"); n != lines {
				t.Errorf("%v: %d lines, want %d: %s", wait, n, lines, stopped.String())
			}
		})
	}
}

// unavailableServer rejects every call with code Unavailable and a message that resembles a network
// error.
func unavailableServer(any, grpc.ServerStream) error {
	return status.Error(codes.Unavailable, `ask c2: "transport: Error while dialing: dial tcp: EOF"`)
}

// Hints distinguish an unresponsive network, a closed connection and a rejection by the
// coordinator, regardless of the error's text.
func TestUnavailableReasons(t *testing.T) {
	shop, other := newTestRoot(t), newTestRoot(t)
	nobody := func(seal.Identity) error { return seal.ErrRevoked }
	silent, busy := freeport.Address(t), shop.serve(t, nil)
	closing, foreign := shop.serve(t, nobody), other.serve(t, nil)
	for name, c := range map[string]struct {
		addresses  []string
		want, hint string
	}{
		"nobody there": {[]string{silent}, "no coordinator responds: " + silent + ": dial tcp ",
			"check that a majority of the coordinators is running"},
		"busy": {[]string{busy},
			"the coordinators cannot handle the request now: " + busy + `: ask c2: "transport: `,
			"a majority of the coordinators must be running"},
		"one busy": {[]string{silent, busy}, "the coordinators cannot handle the request now: ",
			"a majority of the coordinators must be running"},
		"revoked": {[]string{silent, closing}, "a coordinator closed the connection: " + silent,
			"the credential may be revoked"},
		"a balancer ends TLS": {[]string{endingTLS(t)}, "127.0.0.1:", "proxy configurations"},
		"PROXY protocol": {[]string{withProxyHeader(t, busy)},
			"the connection was closed during the TLS handshake", "without the PROXY protocol"},
		"other federation": {[]string{busy, foreign}, busy + ": ask c2",
			"use that federation's context"},
	} {
		t.Run(name, func(t *testing.T) {
			f := shop.Person(t, c.addresses)
			_, unary := f.Operators().ListTokens(t.Context(), &choirv1.ListTokensRequest{})
			stream, streamed := f.Operators().GetBundle(t.Context(), &choirv1.BundleRequest{})
			if streamed == nil {
				_, streamed = stream.Recv()
			}
			for _, err := range []error{Explain(unary), Explain(streamed)} {
				if hint := (*usererr.Hinted)(nil); !errors.As(err, &hint) ||
					!strings.HasPrefix(err.Error(), c.want) ||
					!strings.Contains(hint.Hint, c.hint) {
					t.Errorf("%v, want %q and hint %q", err, c.want, c.hint)
				}
			}
		})
	}
}

// endingTLS starts a server with an ordinary web certificate.
func endingTLS(t *testing.T) string {
	s := httptest.NewUnstartedServer(nil)
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// withProxyHeader starts a relay that sends a PROXY protocol header at the start of each
// connection.
func withProxyHeader(t *testing.T, to string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	wg.Go(func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			if out, err := net.Dial("tcp", to); err == nil {
				hello := make([]byte, 4096)
				n, _ := in.Read(hello)
				_, _ = out.Write(append([]byte("PROXY UNKNOWN\r\n"), hello[:n]...))
				_, _ = io.Copy(in, out)
				_ = out.Close()
			}
			_ = in.Close()
		}
	})
	return l.Addr().String()
}

// An unresponsive coordinator times out within two seconds. This happens once per command, not once
// per call, and no call is made twice.
func TestSilentCoordinator(t *testing.T) {
	tier.Limits.Require(t)
	t.Parallel()
	shop := newTestRoot(t)
	// The kernel accepts connections on this listener but nothing responds, as with a stopped
	// process.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var asked atomic.Int32
	awake := shop.serveBy(t, nil, func(_ any, s grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(s); method != choirv1.Operators_SubmitJob_FullMethodName {
			return status.Error(codes.PermissionDenied, "not for you")
		}
		asked.Add(1)
		if err := s.RecvMsg(&choirv1.SubmitJobRequest{}); err != nil {
			return err
		}
		return s.SendMsg(&choirv1.SubmitJobReply{Name: "j"})
	})
	f := shop.Person(t, []string{l.Addr().String(), awake})
	start := time.Now()
	for range 3 {
		if reply, err := f.Operators().SubmitJob(t.Context(), &choirv1.SubmitJobRequest{}); err != nil ||
			reply.Name != "j" {
			t.Fatal(reply, err)
		}
	}
	tier.Limits.Within(t, "calling three times", time.Since(start), 2*probeTimeout)
	if asked.Load() != 3 {
		t.Errorf("%d calls, want 3", asked.Load())
	}
}

// testRoot is a root that issues certificates to coordinators and users in a test.
type testRoot struct{ *seal.Root }

func newTestRoot(t *testing.T) testRoot {
	t.Helper()
	root, err := seal.NewRoot("shop", clock.Now(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return testRoot{root}
}

func (r testRoot) credential(t *testing.T, role seal.Role) *seal.Credential {
	t.Helper()
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	chain, err := r.Certify(role, "c1", key.Public().(ed25519.PublicKey), clock.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return &seal.Credential{Chain: chain, Key: key}
}

// serve runs an unavailableServer and returns its address. If check is not nil, it decides which
// callers are rejected.
func (r testRoot) serve(t *testing.T, check func(seal.Identity) error) string {
	t.Helper()
	return r.serveBy(t, check, unavailableServer)
}

// serveBy runs a server that passes every call to the given handler.
func (r testRoot) serveBy(
	t *testing.T, check func(seal.Identity) error, handler grpc.StreamHandler,
) string {
	t.Helper()
	if check == nil {
		check = func(seal.Identity) error { return nil }
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	config := seal.ServerTLS(r.credential(t, seal.RoleCoordinator), seal.LineageFrom(r.Certificate()),
		clock.Now, []string{"h2"}, check)
	s := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)), grpc.UnknownServiceHandler(handler))
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	return l.Addr().String()
}

// Person returns an operator's context.
func (r testRoot) Person(t *testing.T, addresses []string) *Federation {
	return &Federation{
		ContextFile: ContextFile{Cluster: "shop", Addresses: addresses}, Dir: t.TempDir(),
		RootCertificate: r.Certificate(),
		Roots:           seal.LineageFrom(r.Certificate()), Messages: io.Discard,
		Credential: r.credential(t, seal.RoleOperator),
	}
}
