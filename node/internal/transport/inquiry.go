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
	// InquiryTimeout is the timeout of an inquiry before the node has measured its connection. It
	// is long enough for concurrent handshakes with all coordinators at 64 kbit/s with a round trip
	// of 1.5 s.
	InquiryTimeout = 30 * time.Second
	InquiryDial    = 5 * time.Second // the part of InquiryTimeout allowed for the TCP connection

	maxInquiryPause     = 4 * time.Hour
	offlineInquiryPause = 30 * time.Second

	HandshakeBytes = 6000
	// Failed inquiries are rate-limited by their traffic. The first freeInquiryBytes cause no
	// delay. Each further byte delays the next inquiry by inquiryPausePerByte, which limits the
	// traffic to 0.4 MB a day.
	freeInquiryBytes    = 300_000
	inquiryPausePerByte = 200 * time.Millisecond
)

// Backoff schedules the retries of failed inquiries. It uses the monotonic clock, because the
// node's clock may be adjusted in the meantime.
type Backoff struct {
	next time.Time
	wait time.Duration
	paid time.Time // end of the delay that the traffic so far has incurred; see AddTraffic
}

// IsDue reports whether it is time for the next inquiry.
func (p *Backoff) IsDue() bool { return !time.Now().Before(p.next) }

// Postpone schedules the next inquiry and returns the delay until then. The initial delay is given
// by the first argument, and it doubles with each call. If no coordinator was reached, the inquiry
// cost almost nothing. The delay then stops growing at offlineInquiryPause, so that the node
// reconnects promptly after a long outage.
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

// AddTraffic records the traffic of an inquiry. It delays the next inquiry by up to a day if recent
// ones were large, for example because of a long chain of rosters.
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

// InquireAll calls ask for all addresses concurrently and yields the results as they arrive.
// Breaking out of the loop cancels the remaining calls.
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

// DialWithin wraps dial with a timeout of d, for addresses that may not respond, such as that of a
// former coordinator.
func DialWithin(d time.Duration, dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return dial(ctx, address)
	}
}

// Restoration is a coordinator's response about the last restore of the federation.
type Restoration struct {
	Address string
	By      ed25519.PublicKey // public key of the coordinator
	Record  []byte
}

// RestorationAt requests the last restore record from one coordinator. It presents no client
// certificate, because the coordinator is not trusted yet.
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
			c.id.Roots.Learn(cs.PeerCertificates, c.now()) // the current root signs the restore record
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

// WithdrawAt sends the node's withdrawal to one coordinator and returns the coordinator's proof
// without verifying it.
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
