package outbox

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/transport"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// settles adds a mock coordinator that responds to outcome requests as the test specifies, and
// counts those requests.
func (p *testFederation) settles(
	name string, asked map[uint64]int, answer func(round uint64) (*choirv1.Outcome, error),
) {
	p.Coordinator(name, &fedtest.Service{
		OnOutcome: func(r *choirv1.OutcomeRequest) (*choirv1.Outcome, error) {
			asked[r.Key.Round]++
			return answer(r.Key.Round)
		},
	})
}

// After a restart the node requests the outcome of each update in the spool. It removes the updates
// with a final outcome and keeps the others. Damaged files do not stop it.
func TestRestartSettlesTheSpool(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		o := p.outbox(dir, "c1")
		for round := range uint64(8) {
			h, payload := fedtest.PayloadAt(round, "node-01")
			if err := o.Spool.Put(h, payload); err != nil {
				t.Fatal(err)
			}
		}
		if err := o.Close(); err != nil {
			t.Fatal(err)
		}
		at := func(round uint64) string {
			h, _ := fedtest.PayloadAt(round, "node-01")
			return filepath.Join(dir, "spool", spoolName(h))
		}
		fedtest.FlipBit(t, at(5))
		other, payload := fedtest.PayloadAt(6, "node-02") // decrypts, but belongs to another node
		if err := testSpool(t, dir).Put(other, payload); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(at(7)); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(at(7), 0o700); err != nil { // cannot be read
			t.Fatal(err)
		}
		cred := p.Certify(seal.RoleCoordinator, "c1")
		forger := newTestFederation(t, "test").Certify(seal.RoleCoordinator, "c1")
		asked := map[uint64]int{}
		p.settles("c1", asked, func(round uint64) (*choirv1.Outcome, error) {
			h, payload := fedtest.PayloadAt(round, "node-01")
			update := seal.UpdateDigest(payload)
			switch round {
			case 0:
				return fedtest.SignedReceipt(cred, "c1", fedtest.ReceiptFor(h, update)), nil
			case 1:
				return fedtest.SignedRefusal(cred, "c1", fedtest.RefusalFor(h, update)), nil
			case 2:
				return fedtest.PendingOutcome, nil
			case 3:
				return nil, status.Error(codes.NotFound, "never heard of")
			}
			return fedtest.SignedReceipt(forger, "c1", fedtest.ReceiptFor(h, update)), nil
		})
		var receipts, refusals int
		o = p.outbox(dir, "c1")
		o.deps.Observe.Receipt = func(audit.Receipt, []byte) { receipts++ }
		o.deps.Observe.Refused = func(audit.Refusal) { refusals++ }

		start := time.Now()
		if err := o.Resume(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took > transport.SettleTimeout+time.Second {
			t.Errorf("it took %v", took)
		}
		for round, kept := range map[uint64]bool{0: false, 1: false, 2: true, 3: true, 4: true, 5: false,
			6: false, 7: true} {
			if _, err := os.Stat(at(round)); (err == nil) != kept {
				t.Errorf("round %d: %v", round, err)
			}
		}
		if d := *o.deps.State.(*discards); len(d) != 1 || d[0].Round != 1 {
			t.Errorf("the state of %v was discarded, want that of the refused round 1", d)
		}
		if receipts != 1 || refusals != 1 || asked[4] < 2 || asked[5]+asked[6]+asked[7] != 0 {
			t.Errorf("%d receipts, %d refusals, asked %v", receipts, refusals, asked)
		}
		if p.Log.Count("level=ERROR", "removing a damaged spooled update") != 2 ||
			p.Log.Count("level=ERROR", "cannot be read") != 1 {
			t.Errorf("log: %s", p.Log)
		}
		if !o.HasUnacked {
			t.Error("a forged receipt is not asked about again")
		}
	})
}

func TestRetriesBackOffUntilTheSpoolChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newTestFederation(t, "test").outbox(t.TempDir(), "c1")
		if o.RetryDue() {
			t.Error("a retry is due for an empty spool")
		}
		want := []int{0, 10, 30, 70, 150, 310, 630, 1270, 2550, 5110, 8710}
		for round := range uint64(2) {
			if err := o.Spool.Put(fedtest.PayloadAt(round, "node-01")); err != nil {
				t.Fatal(err)
			}
			var due []int
			for seconds := 0; seconds < 9000; seconds += 10 {
				if o.RetryDue() {
					due = append(due, seconds)
				}
				time.Sleep(10 * time.Second) // virtual time
			}
			if !slices.Equal(due, want) {
				t.Errorf("update %d: retries are due after %v seconds, want %v", round, due, want)
			}
		}
	})
}

func TestOutcomeOfAnOldMaskedRoundIsUnknown(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]string{
		"the round is too old to answer for":           OutcomeUnknown,
		"the sum of the node's group was not unmasked": OutcomeUncounted,
	} {
		o := newTestFederation(t, "test").outbox(t.TempDir(), "c1")
		if err := o.Journal.write(Sent{Job: "job", Round: 3, Outcome: OutcomeReceived}); err != nil {
			t.Fatal(err)
		}
		o.SettleMasked(&choirv1.RoundKey{Job: "job", Round: 3}, OutcomeUncounted, reason)
		if got := o.Journal.All()[0].Outcome; got != want {
			t.Errorf("%s: outcome %q, want %q", reason, got, want)
		}
	}
}
