package demo

import (
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/recount"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	"choir.example/simulate/federation"
)

// countedRound returns a closed round with one update from each node, and the nodes' receipts.
func countedRound(t *testing.T, nodes int) (held []recount.Held, records []audit.Record) {
	t.Helper()
	sum := fedavg.NewSum(fedavg.Shape{Vectors: []int{1}})
	batch := &audit.BatchAccepted{Job: "j", Round: 1, Attempt: 1}
	for i := range nodes {
		p := fedavg.Payload{
			Header: fedavg.Header{Job: "j", Round: 1, Attempt: 1, Node: federation.NodeName(i)},
			Update: fedavg.Update{Vectors: [][]int32{{int32(i)}}, Weight: 1},
		}
		if err := sum.Add(&p.Update); err != nil {
			t.Fatal(err)
		}
		payload := p.Encode()
		update := seal.UpdateDigest(payload)
		held = append(held,
			recount.Held{Receipt: audit.Receipt{Job: "j", Round: 1, Attempt: 1, Node: p.Node,
				Update: update}, Payload: payload})
		batch.Accepted = append(batch.Accepted, audit.Accepted{Node: p.Node, Update: update, Weight: 1})
	}
	closed := &audit.RoundClosed{Job: "j", Round: 1, Attempt: 1, Count: uint64(nodes),
		Weight: int64(nodes), Sum: sum.Digest()}
	return held, []audit.Record{batch, closed}
}

// A job finishes before all nodes have received their last receipts. The recount waits for those
// receipts, up to a timeout.
func TestRecountWaitsForTheLastReceipts(t *testing.T) {
	held, records := countedRound(t, 3)
	synctest.Test(t, func(t *testing.T) {
		d := testDemo(t, 1)
		d.hold(held[0].Receipt, held[0].Payload)
		done := make(chan recount.Tally, 1)
		go func() { done <- d.awaitRecount(t.Context(), records) }()
		for _, h := range held[1:] {
			synctest.Wait()
			select {
			case tally := <-done:
				t.Fatalf("it did not wait: %+v", tally)
			default:
			}
			d.hold(h.Receipt, h.Payload)
		}
		if tally := <-done; !tally.OK() || tally.Receipts != 3 || tally.Counted != 3 {
			t.Errorf("tally %+v", tally)
		}
		d.collector = recount.Collector{}
		for _, h := range held[:2] {
			d.hold(h.Receipt, h.Payload)
		}
		if tally := d.awaitRecount(t.Context(), records); tally.OK() || tally.Receipts != 2 ||
			tally.Counted != 3 {
			t.Errorf("a receipt that never comes: %+v", tally)
		}
	})
}

// Any discrepancy in the recount makes the demo fail, even if no leader was killed.
func TestTallyIsCheckedWithoutAKill(t *testing.T) {
	tier.Long.Require(t)
	for _, c := range []struct {
		tally recount.Tally
		said  string
	}{
		{recount.Tally{Receipts: 9, Counted: 9}, ""},
		{recount.Tally{Receipts: 9, Counted: 9, Twice: 1},
			"9 receipts, 9 counted, 0 lost, 1 counted twice"},
		{recount.Tally{Receipts: 9, Counted: 9, Lost: 1},
			"9 receipts, 9 counted, 1 lost, 0 counted twice"},
		{recount.Tally{Receipts: 9, Counted: 8}, "9 receipts, 8 counted, 0 lost, 0 counted twice"},
		{recount.Tally{Receipts: 9, Counted: 9, Problems: []string{"x"}}, "9 receipts, 9 counted"},
		{recount.Tally{}, "0 receipts, 0 counted"},
	} {
		d := testDemo(t, 1)
		d.tally, d.result.Rounds = c.tally, d.cfg.Rounds
		d.checkResult()
		if said := strings.Join(d.result.Problems, "; "); (said == "") != (c.said == "") ||
			!strings.Contains(said, c.said) {
			t.Errorf("%+v: problems %q, want %q", c.tally, said, c.said)
		}
	}
}
