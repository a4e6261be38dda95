package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestRunningNodeExpiresRowsByItsOwnClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
		var jump atomic.Int64
		n := newTestFederation(t, "test").node(t.TempDir(), func(c *Config, d *Deps) {
			c.Keep = 240 * time.Hour
			d.Now = func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }
		}, "c1")
		table := fedtest.Customers(t, n.tables, 239, 200, 10, 5, 1)
		defer n.startRetention(context.Background())()
		after := func(wait time.Duration, visible, hidden int) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()
			storetest.WantCount(t, table, store.Train, visible)
			s, err := n.Status()
			if err != nil || s.Expiry[0].Hidden != hidden {
				t.Errorf("%+v, %v; want %d hidden rows", s.Expiry, err, hidden)
			}
		}
		after(time.Hour, 5, 0)
		done := n.eraser.Delay()
		after(2*time.Hour, 5, 0)
		done()
		after(time.Minute, 4, 0)
		jump.Store(int64(50 * time.Hour))
		after(time.Minute, 3, 1)
		jump.Store(0)
		after(time.Minute, 4, 0)
		if err := n.id.Clock.Sync(time.Now().Add(50 * time.Hour)); err != nil {
			t.Fatal(err)
		}
		after(3*time.Hour, 3, 1)
	})
}

func TestErasureReachesTheStrategiesState(t *testing.T) {
	t.Parallel()
	n := newTestFederation(t, "test").node(t.TempDir(), nil, "c1")
	fedtest.Customers(t, n.tables, 1)
	state := filepath.Join(n.cfg.Dir, "carry", "6a6f62")
	if err := os.Mkdir(filepath.Dir(state), 0o700); err != nil {
		t.Fatal(err)
	}
	nodetest.WriteFile(t, state, []byte("what the rows have taught"))
	fedtest.Must(n.EraseOwner(t.Context(), "1"))
	if _, err := os.Stat(state); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the state is still there: %v", err)
	}
}
