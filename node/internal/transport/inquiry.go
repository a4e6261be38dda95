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

// An inquiry is a call without a client certificate, on a connection of its own: for rosters, the
// time, the node's membership or a new certificate. Its handshake costs about 6 kB.

const (
	// InquiryTimeout leaves room for a handshake with each coordinator at once, on a line of 64
	// kbit/s with a round trip of 1.5 s that the node has not measured yet.
	InquiryTimeout = 30 * time.Second
	InquiryDial    = 5 * time.Second // of that, for the TCP connection

	maxInquiryPause     = 4 * time.Hour
	offlineInquiryPause = 30 * time.Second

	HandshakeBytes = 6000
	// Inquiries in vain may cost freeInquiryBytes. Each further byte must be waited for: 0.4 MB a
	// day.
	freeInquiryBytes    = 300_000
	inquiryPausePerByte = 200 * time.Millisecond
)

// Backoff spaces inquiries that fail. It counts running time, because the node's clock may be
// set meanwhile.
type Backoff struct {
	next time.Time
	wait time.Duration
	paid time.Time // when the bytes so far will have been waited for
}

// IsDue reports whether the pause is over.
func (p *Backoff) IsDue() bool { return !time.Now().Before(p.next) }

// Postpone returns the pause until the next inquiry, which grows from first. An inquiry that
// reached nobody costs almost nothing, so a long outage does not delay the node's return.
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

// AddTraffic puts the next inquiry off if the last ones were large, as with a long chain of
// rosters. It waits a day at most.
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

// InquireAll calls all addresses at once, and yields the answers as they come. Leaving the loop
// ends the other calls.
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

// DialWithin gives up on an address at which nobody answers, such as a former coordinator's.
func DialWithin(d time.Duration, dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return dial(ctx, address)
	}
}

// Restoration is a coordinator's answer about the last restore.
type Restoration struct {
	Address string
	By      ed25519.PublicKey // public key of the coordinator
	Record  []byte
}

// RestorationAt asks one coordinator without presenting a certificate, because it is not trusted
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
			c.id.Roots.Learn(cs.PeerCertificates, c.now()) // the present root signs the record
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

// WithdrawAt tells one coordinator that the node leaves, and returns its proof, unverified.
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

// dialAnonymously connects to a listed coordinator for one inquiry.
func (c *Client) dialAnonymously(address string) (*grpc.ClientConn, error) {
	return rpc.Dial(address, DialWithin(c.Timeout(InquiryDial), c.dial), c.TLS(nil))
}
