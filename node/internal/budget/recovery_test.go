package budget

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/sealedfile"
	"choir.example/node/internal/fedtest"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// settleWithEmptyLog settles a succession against a log that has only node n2 and shows no
// spending.
func settleWithEmptyLog(t *testing.T, k *Succession) {
	ask := func(_ context.Context, req *choirv1.SucceedRequest) (*choirv1.SucceedReply, error) {
		if decodeClaim(req.Record).From != "n2" {
			return nil, status.Error(codes.NotFound, "no such node")
		}
		return &choirv1.SucceedReply{Spent: []byte("{}")}, nil
	}
	if err := k.Settle(t.Context(), ask); err != nil {
		t.Fatal(err)
	}
}

func TestLostLedgerKeepsRestoresAndRetirement(t *testing.T) {
	t.Parallel()
	spent := Snapshot{Alone: dp.Account{Base: dp.Gaussian(2, 1)}}
	restore := func(k *Succession, _ string) error {
		return k.Inherit(fedtest.Must(successionOf("n1", &spent).Export()))
	}
	for name, c := range map[string]struct {
		before  func(k *Succession, dir string) error
		refusal string
	}{
		"its own rows": {func(k *Succession, _ string) error {
			return k.Change(func(*Snapshot) error { return nil })
		}, ""},
		"restored rows": {restore, "counts as spent"},
		"retired": {func(k *Succession, _ string) error {
			_, err := k.Retire("n3")
			return err
		}, "transferred its privacy ledger to n3"},
		"rows of another federation": {func(k *Succession, _ string) error {
			old := successionOf("n1", nil)
			old.Read, old.Change, old.Policy = k.Read, k.Change, true
			defer settleWithEmptyLog(t, k)
			return old.Keep()
		}, "counts as spent"},
		"the estate is lost, too": {func(k *Succession, dir string) error {
			defer fedtest.Corrupt(t, dir, "estate")
			return restore(k, dir)
		}, "counts as spent"},
		"restored by an older program": {func(k *Succession, dir string) error {
			defer openTestLedger(t, dir)
			defer sealedfile.MirroredIn(dir, "estate", nil).Remove()
			return restore(k, dir)
		}, "counts as spent"},
	} {
		for _, removed := range []bool{false, true} {
			dir, k := t.TempDir(), successionOf("n2", nil)
			open := func() {
				l := openTestLedger(t, dir)
				l.HoldIfLost(k.Node, k.public(), dp.DayOf(k.Now()), false)
				k.Read, k.Change = l.Read, l.Change
			}
			open()
			if err := c.before(k, dir); err != nil {
				t.Fatal(name, err)
			}
			fedtest.Corrupt(t, dir, ledgerFile)
			if removed {
				_ = os.Remove(filepath.Join(dir, ledgerFile))
				_ = os.Remove(filepath.Join(dir, sealedfile.SpareDir, ledgerFile))
			}
			open()
			if err := k.TrustLog("n2"); err != nil {
				t.Fatal(name, err)
			}
			settleWithEmptyLog(t, k)
			open()
			got, _ := k.Read().Succession.RefusalReason(dp.Window{})
			if !strings.Contains(got, c.refusal) || (got == "") != (c.refusal == "") {
				t.Errorf("%s, removed %v: refusal %q, want %q", name, removed, got, c.refusal)
			}
		}
	}
}
