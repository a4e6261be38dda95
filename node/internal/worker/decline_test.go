package worker

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/secagg"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// The node reports to the coordinators which peer's shares could not be decrypted.
func TestBadBoxIsNamed(t *testing.T) {
	t.Parallel()
	why := &masking.Refusal{Err: fmt.Errorf("it refuses: %w", &secagg.Fault{Kind: secagg.BadBox})}
	if d := declineFor(nil, why); d.BadBox != 1 || !strings.HasPrefix(d.Reason, "it refuses") {
		t.Errorf("%v", d)
	}
}

// A stopping node does not decline a finished task, even if it has not yet requested the outcome of
// an earlier one.
func TestGoodbyeDeclinesNothingDone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, got := newTestFederation(t, "test"), make(chan [32]byte, 1)
		p.CountingCoordinator("c1", got)
		ctx, cancel := context.WithCancel(t.Context())
		w := p.worker(t.TempDir(), outbox.Observer{Receipt: func(audit.Receipt, []byte) { cancel() }})
		if err := w.Store().SetSchema(nodetest.Schema(t)); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, w.Store(), store.Train, nodetest.CSV(5))
		if err := w.Outbox.Spool.Put(fedtest.PayloadAt(1, "node-01")); err != nil {
			t.Fatal(err)
		}
		w.Outbox.HasUnacked = true
		if !w.Do(ctx, p.StatisticsTask(p.Certify("coordinator", "c1"), "c1"), nil) {
			t.Error("a task that has a receipt counts as failed")
		}
		if !w.Outbox.HasUnacked {
			t.Error("the interrupted request for the earlier outcome will not be repeated")
		}
		if len(got) != 1 || len(w.declined) > 0 {
			t.Errorf("%d updates counted, declined %v", len(got), w.declined)
		}
	})
}
