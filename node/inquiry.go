package node

import (
	"context"
	"iter"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"choir.example/internal/rpc"
)

// An inquiry is a call without a client certificate, on a connection of its own: for rosters, the
// time, the node's membership or a new certificate. Its handshake costs about 6 kB.

const (
	// inquiryTimeout leaves room for a handshake with each coordinator at once, on a line of 64 kbit/s
	// with a round trip of 1.5 s that the node has not measured yet.
	inquiryTimeout = 30 * time.Second
	inquiryDial    = 5 * time.Second // of that, for the TCP connection

	longestInquiryPause = 4 * time.Hour
	offlineInquiryPause = 30 * time.Second

	handshakeBytes = 6000
	// Inquiries in vain may cost freeInquiryBytes. Each further byte must be waited for: 0.4 MB a day.
	freeInquiryBytes    = 300_000
	inquiryPausePerByte = 200 * time.Millisecond
)

// inquiryPace spaces inquiries that fail. It counts running time, because the node's clock may be
// set meanwhile.
type inquiryPace struct {
	next time.Time
	wait time.Duration
	paid time.Time // when the bytes so far will have been waited for
}

func (p *inquiryPace) isDue() bool { return !time.Now().Before(p.next) }

// postpone returns the pause until the next inquiry, which grows from first. An inquiry that
// reached nobody costs almost nothing, so a long outage does not delay the node's return.
func (p *inquiryPace) postpone(first time.Duration, reached bool) time.Duration {
	longest := longestInquiryPause
	if !reached {
		longest = max(p.wait, offlineInquiryPause)
	}
	p.wait = max(first, min(2*p.wait, longest))
	pause := p.wait - rand.N(p.wait/4)
	p.next = time.Now().Add(pause)
	return pause
}

// pay puts the next inquiry off if the last ones were large, as with a long chain of rosters. It waits a
// day at most.
func (p *inquiryPace) pay(bytes int) {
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

// inquireAll calls all addresses at once, and yields the answers as they come. Leaving the loop
// ends the other calls.
func inquireAll[T any](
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

// dialWithin gives up on an address at which nobody answers, such as a former coordinator's.
func dialWithin(d time.Duration, dial rpc.Dialer) rpc.Dialer {
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return dial(ctx, address)
	}
}
