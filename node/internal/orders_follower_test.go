package internal_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/node/internal/orders"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

var customer = []byte("customer 7")

// centre is a mock coordinator that responds to an order follower and records what the follower
// does.
type centre struct {
	t    *testing.T
	root *seal.Root
	dir  string
	box  *seal.Box

	mu         sync.Mutex // guards the fields below
	orders     []*choirv1.ProvenOrder
	unproven   bool  // no majority has signed the log
	failure    error // error that the handlers return
	obeyed     []uint64
	unanswered []uint64
	confirmed  []audit.Confirmation
}

func newCentre(t *testing.T) *centre {
	root, err := seal.NewRoot("shop", time.Now(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &centre{t: t, root: root, dir: t.TempDir()}
	c.box, err = seal.OpenKeys(filepath.Join(c.dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// give appends an order signed by a new person with the given role.
func (c *centre) give(role seal.Role, o audit.Order, secret []byte) {
	public, key, _ := ed25519.GenerateKey(rand.Reader)
	chain, err := c.root.Certify(role, "olga", public, time.Now(), time.Hour)
	if err != nil {
		c.t.Fatal(err)
	}
	o.Cluster, o.Number, o.By = "shop", uint64(len(c.orders)+1), "olga"
	o.TimeMS = time.Now().UnixMilli()
	o.Sign(&seal.Credential{Chain: chain, Key: key})
	c.orders = append(c.orders, &choirv1.ProvenOrder{Proof: audit.Encode(&o), Secret: secret})
}

func erasure(node string) audit.Order {
	return audit.Order{Action: audit.OrderErase, Nodes: []string{node}, Secret: blob.ID(customer)}
}

func (c *centre) news() *choirv1.OrderNews {
	return &choirv1.OrderNews{Count: uint64(len(c.orders)), Last: uint64(len(c.orders)),
		Unanswered: c.unanswered}
}

func (c *centre) sync(
	_ context.Context, req *choirv1.SyncOrdersRequest, take func(*choirv1.SyncOrdersReply) error,
) error {
	c.mu.Lock()
	for _, b := range req.Confirmations {
		confirmation, err := audit.DecodeConfirmation(b)
		if err != nil {
			c.t.Error(err)
		}
		c.confirmed = append(c.confirmed, confirmation)
	}
	c.mu.Unlock()
	reply := &choirv1.SyncOrdersReply{News: c.news()}
	for i, o := range c.orders {
		if !slices.Contains(req.Known, uint64(i+1)) {
			reply.Orders = append(reply.Orders, o)
		}
	}
	return take(reply)
}

func (c *centre) committed(_ context.Context, proof []byte) (audit.Record, error) {
	if c.unproven {
		return nil, errors.New("one of three coordinators signed")
	}
	return audit.Decode(proof)
}

func (c *centre) obey(_ context.Context, o *audit.Order, _ []byte) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure != nil {
		return "", c.failure
	}
	c.obeyed = append(c.obeyed, o.Number)
	return audit.OutcomeDone, nil
}

// follow starts node n1 from its directory, runs it for an hour, and stops it.
func (c *centre) follow() *orders.Follower {
	f := &orders.Follower{
		Node: "n1", Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
		Log: slog.New(slog.DiscardHandler), Now: time.Now,
		Roots:     func() seal.Lineage { return seal.LineageFrom(c.root.Certificate()) },
		Committed: c.committed, Sync: c.sync,
		Handlers: map[string]orders.Handler{audit.OrderErase: c.obey, audit.OrderRecall: c.obey},
	}
	if err := f.Open(c.dir, c.box); err != nil {
		c.t.Fatal(err)
	}
	f.Notify(c.news())
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Hour)
	defer cancel()
	f.Run(ctx)
	return f
}

func TestOrderIsObeyedAndConfirmedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCentre(t)
		c.give(seal.RoleOfficer, erasure("n1"), customer)
		c.follow()
		c.follow()
		if !slices.Equal(c.obeyed, []uint64{1}) {
			t.Errorf("obeyed orders %v, want 1 once", c.obeyed)
		}
		if len(c.confirmed) != 1 || c.confirmed[0].Outcome != audit.OutcomeDone {
			t.Errorf("confirmed %+v, want one done", c.confirmed)
		}
	})
}

func TestAConfirmationNamesGapsAndSkippedTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCentre(t)
		c.give(seal.RoleOfficer, erasure("n1"), customer)
		err := c.follow().Confirm(1, audit.OutcomePartial, audit.GapRows, "sales", "stock")
		if err != nil {
			t.Fatal(err)
		}
		c.follow()
		a := c.confirmed[len(c.confirmed)-1]
		if a.Outcome != audit.OutcomePartial || a.Gaps != audit.GapRows || a.Skipped != "sales, stock" {
			t.Errorf("confirmed %+v", a)
		}
	})
}

func TestUnverifiedOrderIsNotObeyed(t *testing.T) {
	for name, give := range map[string]func(*centre){
		"an operator erases": func(c *centre) { c.give(seal.RoleOperator, erasure("n1"), customer) },
		"for another node":   func(c *centre) { c.give(seal.RoleOfficer, erasure("n2"), customer) },
		"another secret":     func(c *centre) { c.give(seal.RoleOfficer, erasure("n1"), []byte("8")) },
		"no majority": func(c *centre) {
			c.give(seal.RoleOfficer, erasure("n1"), customer)
			c.unproven = true
		},
		"another root": func(c *centre) {
			c.give(seal.RoleOfficer, erasure("n1"), customer)
			c.root = newCentre(c.t).root
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCentre(t)
				give(c)
				c.follow()
				if len(c.obeyed)+len(c.confirmed) > 0 {
					t.Errorf("obeyed %v, confirmed %+v", c.obeyed, c.confirmed)
				}
			})
		})
	}
}

func TestRecallHoldsBeforeItsHandlerSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCentre(t)
		c.give(seal.RoleOperator,
			audit.Order{Action: audit.OrderRecall, Model: "shop", Version: 2, Reason: "biased"}, nil)
		c.failure = errors.New("the disk is full")
		if recalls := c.follow().Recalls(); len(recalls) != 1 || len(c.confirmed) > 0 {
			t.Fatalf("%d recalls and %d confirmations, want 1 and 0", len(recalls), len(c.confirmed))
		}
		c.failure = nil
		c.follow()
		if len(c.obeyed) != 1 || len(c.confirmed) != 1 {
			t.Errorf("after a restart it obeyed %v and confirmed %+v", c.obeyed, c.confirmed)
		}
	})
}
