package training

import (
	"testing"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestTaskStateEndsWithTheRowsOfItsTable(t *testing.T) {
	schema := nodetest.Schema(t)
	for name, c := range map[string]struct {
		change func(*store.Tables, *store.Store) error
		want   string
	}{
		"import": {func(_ *store.Tables, table *store.Store) error {
			storetest.Import(t, table, store.Train, nodetest.CSV(20))
			return nil
		}, "tensors+state"},
		"delete": {func(_ *store.Tables, table *store.Store) error {
			_, err := table.Delete(table.List()[0].ID)
			return err
		}, "tensors"},
		"drop": {func(tables *store.Tables, _ *store.Store) error {
			_, err := tables.Drop(schema.Name)
			return err
		}, "tensors"},
		"expiry": {func(tables *store.Tables, _ *store.Store) error {
			later := func() time.Time { return time.Now().Add(100 * 24 * time.Hour) }
			err := tables.SetKeep(store.Keep{All: 24 * time.Hour, Now: later, Machine: later})
			if err == nil {
				_, err = tables.Expire(t.Context(), store.Sweep{Destroy: true, Confirm: true})
			}
			return err
		}, "tensors"},
	} {
		w := &Trainer{Tables: storetest.Tables(t, t.TempDir())}
		table := fedtest.Must(w.Tables.SetSchema(schema.Name, schema))
		storetest.Import(t, table, store.Train, nodetest.CSV(10))
		state := fedtest.Must(OpenStrategyState(t.TempDir(), fedtest.Box(t, t.TempDir())))
		w.source = table.Snapshot()
		for round := range uint64(2) {
			err := state.savePersonal("job", round+1, []byte("tensors+state"), len("+state"), w.taskKey())
			if err != nil {
				t.Fatal(err)
			}
		}
		w.source.Close()
		if err := c.change(w.Tables, table); err != nil {
			t.Fatal(err)
		}
		for _, round := range []uint64{2, 3} { // round 2 is repeated
			got, err := state.loadPersonal("job", round, w.currentKey(schema))
			if err != nil || string(got) != c.want {
				t.Errorf("%s: round %d starts from %q, %v; want %q", name, round, got, err, c.want)
			}
		}
	}
}

// A state that was saved without a table has no seal.
func TestUnsealedTaskStateOpens(t *testing.T) {
	w := &Trainer{Tables: storetest.Tables(t, t.TempDir())}
	got, err := w.currentKey(nodetest.Schema(t)).open("job", []byte("state"))
	if err != nil || string(got) != "state" {
		t.Errorf("%q, %v", got, err)
	}
}
