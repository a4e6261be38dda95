package transport

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"iter"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"choir.example/internal/rpc"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

// An inquiry is a call without a client certificate, made on its own connection. Inquiries request
// rosters, the time, the node's membership status or a new certificate. Each handshake costs about
// 6 kB.

const (
	// InquiryTimeout is the timeout for an inquiry (a call without a client certificate). It
	// applies until the node has measured its connection. It allows for concurrent handshakes with
	// all coordinators over a 64 kbit/s link with a round-trip time of 1.5 s.
	InquiryTimeout = 30 * time.Second
	// InquiryDial is the part of InquiryTimeout that is allowed for opening the TCP connection.
	InquiryDial = 5 * time.Second

	maxInquiryPause     = 4 * time.Hour
	offlineInquiryPause = 30 * time.Second

	HandshakeBytes = 6000
	// These constants limit the traffic of failed inquiries (calls without a client certificate).
	// The first 300 kB (freeInquiryBytes) cause no delay. Each further byte delays the next inquiry
	// by inquiryPausePerByte. This limits the traffic to 0.4 MB a day.
	freeInquiryBytes    = 300_000
	inquiryPausePerByte = 200 * time.Millisecond
)

// Backoff schedules the retries of failed inquiries (calls without a client certificate). It uses
// the monotonic clock, because the node's clock may be adjusted between retries.
type Backoff struct {
	next time.Time
	wait time.Duration
	// `paid` is the earliest time at which the traffic limit allows another call without a client
	// certificate. AddTraffic postpones this time in proportion to the bytes transferred.
	paid time.Time
}

// IsDue reports whether it is time for the next inquiry.
func (p *Backoff) IsDue() bool { return !time.Now().Before(p.next) }

// Postpone schedules the next inquiry (a call without a client certificate), and returns the delay
// until then. The delay starts at `first`, and doubles each time that Postpone is called.
//
// `reached` is false if no coordinator could be contacted. A failed connection causes almost no
// traffic, so in that case the delay stops growing once it reaches offlineInquiryPause. This lets
// the node reconnect promptly after a long outage.
func (p *Backoff) Postpone(first time.Duration, reached bool) time.Duration {
	longest := maxInquiryPause
	if !reached {
		longest = max(p.wait, offlineInquiryPause)
	}
	p.wait = max(first, min(2*p.wait, longest))
	pause := p.wait - rand.N(p.wait/4)
	p.next = time.Now().Add(pause)
	return pause
}

// AddTraffic records how many bytes an inquiry transferred. If recent inquiries transferred a lot,
// for example because they downloaded many rosters, it delays the next inquiry by up to a day.
func (p *Backoff) AddTraffic(bytes int) {
	now := time.Now()
	if free := now.Add(-freeInquiryBytes * inquiryPausePerByte); p.paid.Before(free) {
		p.paid = free
	}
	p.paid = p.paid.Add(time.Duration(bytes) * inquiryPausePerByte)
	if latest := now.Add(24 * time.Hour); p.paid.After(latest) {
		p.paid = latest
	}
	if p.paid.After(p.next) {
		p.next = p.paid
	}
}

// InquireAll runs the `ask` callback for all addresses concurrently, and yields the results as they
// arrive. Breaking out of the loop cancels the remaining calls.
func InquireAll[T any](
	ctx context.Context, addresses []string, ask func(ctx context.Context, address string) T,
) iter.Seq[T] {
	return func(yield func(T) bool) {
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		answers := make(chan T, len(addresses))
		for _, address := range addresses {
			wg.Go(func() { answers <- ask(ctx, address) })
		}
		for range addresses {
			if !yield(<-answers) {
				return
			}
		}
	}
}

// DialWithin returns a dialer that calls dial with a timeout of d. It is meant for addresses that
// may never respond, such as the address of a former coordinator.
func DialWithin(d time.Duration, dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return dial(ctx, address)
	}
}

// Restoration is one coordinator's response to RestorationAt. It holds the signed record of the
// last time that the federation was restored from a backup.
type Restoration struct {
	Address string
	By      ed25519.PublicKey // public key of the coordinator
	Record  []byte
}

// RestorationAt asks one coordinator for the signed record of the last time that the federation was
// restored from a backup. It presents no client certificate, because the coordinator is not trusted
// yet.
func (c *Client) RestorationAt(
	ctx context.Context, address string, later uint64,
) (Restoration, error) {
	answer := Restoration{Address: address}
	config := seal.ClientTLS(nil, c.id.Trusted(), c.now, "h2", nil)
	verify := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := verify(cs); err != nil {
			return err
		}
		answer.By, _ = cs.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
		if c.id.Roots != nil {
			// Save any newer root certificates that the coordinator presents. The restore record is
			// signed with the federation's current root key, so the node needs that root to verify
			// it.
			c.id.Roots.Learn(cs.PeerCertificates, c.now())
		}
		return nil
	}
	conn, err := rpc.Dial(address, c.dial, config)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout(InquiryTimeout))
	defer cancel()
	reply, err := choirv1.NewRestorationsClient(conn).Restoration(ctx,
		&choirv1.RestorationRequest{Later: later})
	if err != nil {
		return answer, errors.Join(err, ctx.Err())
	}
	answer.Record = reply.Record
	return answer, nil
}

// WithdrawAt notifies one coordinator that the node is leaving the federation. It returns the
// coordinator's proof that the withdrawal is in the audit log, without verifying that proof.
func (c *Client) WithdrawAt(
	ctx context.Context, address string, w *audit.Withdrawn,
) ([]byte, error) {
	conn, err := c.dialAnonymously(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, c.Timeout(InquiryTimeout))
	defer cancel()
	reply, err := choirv1.NewWithdrawalsClient(conn).Withdraw(ctx,
		&choirv1.WithdrawRequest{Record: audit.Encode(w)})
	return reply.GetProof(), err
}

// dialAnonymously connects to a coordinator in the roster without a client certificate, for a
// single inquiry.
func (c *Client) dialAnonymously(address string) (*grpc.ClientConn, error) {
	return rpc.Dial(address, DialWithin(c.Timeout(InquiryDial), c.dial), c.TLS(nil))
}
