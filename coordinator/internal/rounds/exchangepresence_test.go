package rounds

import (
	"testing"
	"time"

	"choir.example/internal/protocol"
)

// A coordinator that joins within a masked round may know a node only by its exchanges. Status must
// not say that such a node needs an upgrade.
func TestExchangeShowsTheProtocol(t *testing.T) {
	p, now := NewPresence(), func() time.Time { return time.Unix(1e9, 0) }
	defer p.BeginExchange("a", now)()
	if got := p.Recent(now(), time.Minute, "job")["a"].Protocol; got != protocol.V3 {
		t.Errorf("it speaks protocol %d", got)
	}
}
