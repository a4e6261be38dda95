package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// customers makes a table with a row of each customer 1, 2, … that is so many hours old.
func customers(t *testing.T, n *Node, hours ...time.Duration) *store.Store {
	t.Helper()
	table, err := n.tables.SetSchema("", nodetest.ParseSchema(t, `{"name":"c","unit":"row",
		"label":"y",
		"columns":[{"name":"who","kind":"id","owner":true,"min":1,"max":9},{"name":"at","kind":"time"},
		{"name":"n","kind":"boolean"},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	csv := "who,at,n,y\n"
	for i, age := range hours {
		csv += fmt.Sprintf("%d,%d,1,1\n", i+1, n.deps.Now().Add(-age*time.Hour).Unix())
	}
	storetest.Import(t, table, store.Train, csv)
	return table
}

func TestRunningNodeExpiresRowsByItsOwnClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)))
		var jump atomic.Int64
		n := newTestFederation(t, "test").node(t.TempDir(), func(c *Config, d *Deps) {
			c.Keep = 240 * time.Hour
			d.Now = func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }
		}, "c1")
		table := customers(t, n, 239, 200, 10, 5, 1)
		defer n.keepRows(context.Background())()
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
		done := n.keeper.Delay()
		after(2*time.Hour, 5, 0)
		done()
		after(time.Minute, 4, 0)
		jump.Store(int64(50 * time.Hour))
		after(time.Minute, 3, 1)
		jump.Store(0)
		after(time.Minute, 4, 0)
		if err := n.id.Clock.Borrow(time.Now().Add(50 * time.Hour)); err != nil {
			t.Fatal(err)
		}
		after(3*time.Hour, 3, 1)
	})
}

func TestErasureDropsWhatStrategiesKeep(t *testing.T) {
	r := newStateTest(t)
	customers(t, r.Node, 1, 1)
	state := r.trainer.strategyState
	h, payload, _ := r.train(1, 1)
	r.receive(h, payload)
	r.end(1, 1, true)
	h, payload, _ = r.train(2, 1)
	for _, name := range []string{personalFile("job"), jobFile("private")} {
		if err := state.write(name, []byte(privateMark)); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []string{"9", "1"} {
		if _, err := r.EraseOwner(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if memory, _ := r.kept(); (memory == "") != (id == "1") {
			t.Errorf("after erasing %s the state has %d bytes", id, len(memory))
		}
	}
	if spooled, err := r.spool.get(h); err != nil || string(spooled) != string(payload) {
		t.Errorf("the update under way has changed: %v", err)
	}
	r.receive(h, payload)
	r.end(2, 1, true)
	if left := nodetest.ReadFiles(t, state.dir); len(left) != 2 {
		t.Errorf("%d files are left, want those of the private job and the personal tensors", len(left))
	}
	r.train(3, 1)
	if _, unsettled := r.kept(); !unsettled {
		t.Error("a later round keeps no state")
	}
}
