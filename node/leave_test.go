package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
)

type withdrawals struct {
	choirv1.UnimplementedWithdrawalsServer
	prove func(*audit.Withdrawn) audit.Proof
}

func (w *withdrawals) Withdraw(
	_ context.Context, req *choirv1.WithdrawRequest,
) (*choirv1.WithdrawReply, error) {
	record, err := audit.Decode(req.Record)
	if err != nil {
		return nil, err
	}
	return &choirv1.WithdrawReply{Proof: w.prove(record.(*audit.Withdrawn)).Encode()}, nil
}

func TestALyingCoordinatorGivesNoReceipt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s, liar, dir := newTestFederation(t, "test"), fedtest.NewPublisher(), &withdrawals{},
			t.TempDir()
		s.Coordinators["c1"] = p.Coordinator("c1",
			&fedtest.Service{Heads: s.Heads(),
				Register: func(r *grpc.Server) { choirv1.RegisterWithdrawalsServer(r, liar) }})
		s.Open(p.Federation, "c2", "c3")
		n := p.node(dir, nil, "c1", "c2")
		n.member.UpdateRoster(t.Context(),
			&choirv1.PollReply{Roster: fedtest.RosterOf(1, s.Coordinators, "c1", "c2")})
		table := fedtest.Customers(t, n.tables, 1, 1)
		for lie, prove := range map[string]func(*audit.Withdrawn) audit.Proof{
			"a majority is 2": func(w *audit.Withdrawn) audit.Proof { return s.Prove(w, "c1") },
			"not a withdrawal": func(w *audit.Withdrawn) audit.Proof {
				return s.Prove(&audit.NodeRevoked{Node: w.Node})
			},
			"not enrolled with the key": func(w *audit.Withdrawn) audit.Proof {
				w.Node = "node-02"
				w.Sign(p.Key())
				return s.Prove(w)
			},
		} {
			liar.prove = prove
			if err := n.Leave(t.Context(), Leaving{}); err == nil || !strings.Contains(err.Error(), lie) {
				t.Errorf("%v; want %s", err, lie)
			}
		}
		if left, err := FinishLeaving(t.Context(), dir); left != nil || err != nil {
			t.Fatalf("it has left without a receipt: %v", err)
		}
		storetest.WantCount(t, table, store.Train, 2)

		liar.prove = func(w *audit.Withdrawn) audit.Proof { return s.Prove(w, "c1", "c3") }
		if err := n.Leave(t.Context(), Leaving{}); err != nil {
			t.Fatal(err)
		}
		if _, err := FinishLeaving(t.Context(), dir); err == nil {
			t.Error("the files of an open node were destroyed")
		}
		own := filepath.Join(dir, "notes.txt")
		if err := errors.Join(n.Close(), os.WriteFile(own, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, err := New(n.cfg, p.deps()); err == nil ||
			!strings.Contains(err.Error(), "has not finished leaving") {
			t.Errorf("a start after an interruption: %v", err)
		}
		left, err := FinishLeaving(t.Context(), dir)
		if files, _ := os.ReadDir(dir); err != nil || len(left.Receipt) == 0 || len(files) != 2 {
			t.Errorf("%v; the directory has %v, want the note and the owner's file", err, files)
		}
	})
}

func TestARetiredNodeKeepsNoRows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, dir := newTestFederation(t, "test"), t.TempDir()
		n := p.node(dir, nil, "nowhere")
		if _, err := n.Budget().Retire(t.Context(), "heir"); err != nil {
			t.Fatal(err)
		}
		err := n.Leave(t.Context(), Leaving{KeepRows: true, Force: true})
		if left, _ := HasLeft(dir); left != nil || err == nil ||
			!strings.Contains(err.Error(), "choir data backup") {
			t.Errorf("it leaves with its rows: %v", err)
		}
	})
}
