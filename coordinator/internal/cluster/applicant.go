package cluster

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"choir.example/internal/rpc/dialer"
	"choir.example/privacy/seal"
)

// probeTimeout is the time limit for reaching an applicant. It is below PeerTimeout, so that a
// coordinator that forwards an approval receives the leader's reason for a refusal.
const probeTimeout = PeerTimeout - time.Second

// Probe checks that every protocol between coordinators reaches the holder of key at an address.
func (w *Wire) Probe(ctx context.Context, address string, key ed25519.PublicKey) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	protos := []string{ProtoGRPC, ProtoRaft, ProtoGossip}
	errs := make([]error, len(protos))
	var wg sync.WaitGroup
	for i, proto := range protos {
		wg.Go(func() {
			conn, err := dialer.TLS(ctx, w.DialRaw, address, seal.ProbeTLS(key, proto))
			if err != nil {
				errs[i] = fmt.Errorf("dial %s: %w", proto, err)
				return
			}
			_ = conn.Close() // the handshake was the whole check
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// Applicant answers probes for a machine that is waiting to become a coordinator. It completes TLS
// handshakes, and serves nothing.
type Applicant struct {
	// Contacted receives a value after a client has started a handshake.
	Contacted chan struct{}

	wire *Wire
	wg   sync.WaitGroup
}

// ListenAsApplicant accepts connections until Close, which also closes the listener.
func ListenAsApplicant(listener net.Listener, key ed25519.PrivateKey) (*Applicant, error) {
	config, err := seal.ApplicantTLS(key, Protocols())
	if err != nil {
		return nil, err
	}
	a := &Applicant{Contacted: make(chan struct{}, 1)}
	onHello := func(*tls.ClientHelloInfo) (*tls.Config, error) {
		select {
		case a.Contacted <- struct{}{}:
		default:
		}
		return config, nil
	}
	a.wire = &Wire{
		Listener: listener, Address: listener.Addr(),
		ServerTLS: &tls.Config{MinVersion: tls.VersionTLS13, GetConfigForClient: onHello},
		Log:       slog.New(slog.DiscardHandler), CountRefused: func() {},
		Allowed: func(string, seal.Role) bool { return false },
	}
	a.wire.Prepare()
	a.wire.Start()
	a.wg.Go(a.closeCalls)
	return a, nil
}

// closeCalls closes gRPC connections, to which Wire.Allowed does not apply.
func (a *Applicant) closeCalls() {
	for {
		conn, err := a.wire.ListenerFor(ProtoGRPC).Accept()
		if err != nil {
			return
		}
		_ = conn.Close()
	}
}

// Close stops listening.
func (a *Applicant) Close() {
	a.wire.Close()
	a.wg.Wait()
}
