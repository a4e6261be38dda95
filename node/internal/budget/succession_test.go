package budget

import (
	"context"
	"crypto/ed25519"
	"testing"
	"time"

	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// successionOf returns the Succession of a node with a new key and the given ledger.
func successionOf(name string, b *Snapshot) *Succession {
	_, key, _ := ed25519.GenerateKey(nil)
	return &Succession{Node: name, Key: key, Now: func() time.Time { return time.Unix(1e9, 0) },
		Read:   func() Snapshot { return *b },
		Change: func(edit func(*Snapshot) error) error { return edit(b) }}
}

func TestKeptRowsWaitForTheCoordinators(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		what        string
		answer      codes.Code
		older, free bool
	}{
		{"the old name is revoked", codes.OK, false, true},
		{"it is still a member", codes.FailedPrecondition, false, false},
		{"another federation", codes.NotFound, false, true},
		{"the ledger was older than a backup", codes.OK, true, false},
	} {
		b := &Snapshot{Alone: dp.Account{Base: dp.Gaussian(2, 1)}}
		old, spent := successionOf("old", b), b.Alone.Most()
		if c.older {
			b.Succession.hold(Hold{Node: "old", Key: old.public()})
		}
		if err := old.Keep(); err != nil {
			t.Fatal(err)
		}
		for _, k := range []*Succession{old, successionOf("new", b)} {
			err := k.Settle(t.Context(),
				func(context.Context, *choirv1.SucceedRequest) (*choirv1.SucceedReply, error) {
					if c.answer != codes.OK {
						return nil, status.Error(c.answer, "no")
					}
					return &choirv1.SucceedReply{Spent: []byte("{}")}, nil
				})
			refusal, _ := b.Succession.RefusalReason(dp.Window{})
			if err != nil || (refusal == "") != (c.free && k != old) || b.Alone.Most() != spent {
				t.Errorf("%s, node %s: %v, refusal %q, epsilon %v", c.what, k.Node, err, refusal,
					b.Alone.Epsilon(1e-5))
			}
		}
	}
}
