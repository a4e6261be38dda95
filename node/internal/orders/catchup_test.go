package orders

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
			for _, name := range []string{File, "spare/" + File} {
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
			if restore > 0 && !strings.Contains(f.Behind().Text, "have an officer repeat those") {
				t.Error(f.Behind())
			}
		})
	}
}
