package internal_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/orders"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// A restored log may lack a recall that only the node knew, so it cannot replace the node's file.
func TestLostOrdersComeBackOnlyFromAWholeLog(t *testing.T) {
	for _, restore := range []uint64{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			c := newCentre(t)
			c.give(seal.RoleOfficer, erasure("n1"), customer)
			f := c.follow()
			for _, name := range []string{orders.File, "spare/" + orders.File} {
				if err := os.Truncate(filepath.Join(c.dir, name), 9); err != nil {
					t.Fatal(err)
				}
			}
			f.CaughtUp = func(context.Context) {}
			f.Roster = func() (audit.Roster, bool) {
				return audit.Roster{Version: audit.EntryOf(restore) + 1}, true
			}
			if err := f.Open(c.dir, c.box); err != nil || !f.LacksRecalls() {
				t.Fatal("the loss went unnoticed:", err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			f.Run(ctx)
			if err := f.Open(c.dir, c.box); err != nil || f.LacksRecalls() != (restore > 0) {
				t.Fatalf("after %d restores: %v, %v", restore, f.Behind(), err)
			}
			if restore > 0 &&
				!strings.Contains(f.Behind().Text, "ask a privacy officer to issue them again") {
				t.Error(f.Behind())
			}
		})
	}
}

// Coordinators keep an erasure order's secret until every node has confirmed the order.
func TestLostOrdersDoNotReviveAnsweredErasures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCentre(t)
		c.give(seal.RoleOfficer, erasure("n1"), customer)
		f := c.follow()
		c.give(seal.RoleOfficer, erasure("n1"), customer)
		c.unanswered = []uint64{2}
		var withSecret []uint64
		f.Handlers[audit.OrderErase] = func(_ context.Context, o *audit.Order, s []byte) (string, error) {
			if s != nil {
				withSecret = append(withSecret, o.Number)
			}
			return audit.OutcomeDone, nil
		}
		f.CaughtUp = func(context.Context) {}
		f.Roster = func() (audit.Roster, bool) { return audit.Roster{Version: 1}, true }
		run := func(want ...uint64) {
			t.Helper()
			if err := f.Open(c.dir, c.box); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			withSecret = nil
			f.Notify(c.news())
			f.Run(ctx)
			if !slices.Equal(withSecret, want) {
				t.Errorf("it can carry out %v, want %v", withSecret, want)
			}
		}
		for _, name := range []string{orders.File, "spare/" + orders.File} {
			if err := os.Truncate(filepath.Join(c.dir, name), 9); err != nil {
				t.Fatal(err)
			}
		}
		run(2)
		c.dir = t.TempDir() // as if restored from a copy that predates the orders
		run(1, 2)
	})
}
