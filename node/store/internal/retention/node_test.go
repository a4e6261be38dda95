package retention

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

const day = 24 * time.Hour

var today = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newNode returns a node with the named tables. In each table, owner n has one row that is n days
// old, for n from 1 to 4.
func newNode(t *testing.T, names ...string) Node {
	t.Helper()
	dir := t.TempDir()
	key, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	must(t, err)
	n := Node{Policy: table.NewPolicy(dir, key)}
	for _, name := range names {
		db, err := engine.Open(t.TempDir(), engine.Config{Key: key})
		must(t, err)
		t.Cleanup(func() { _ = db.Close() })
		tx := db.Begin()
		tx.SetSchema(nodetest.ParseSchema(t,
			`{"name":"`+name+`","unit":"row","label":"y","columns":[
			{"name":"who","kind":"id","owner":true,"min":1,"max":9},
			{"name":"x","kind":"boolean"},{"name":"y","kind":"boolean"}]}`))
		to := tx.NewImport("a.csv", engine.DefaultShares())
		for who := 1; who <= 4; who++ {
			_, err := to.Add(schemas.Row{float64(who), 0, 1},
				engine.Meta{Part: engine.Train, Arrived: today.AddDate(0, 0, -who).Unix()})
			must(t, err)
		}
		must(t, tx.Commit())
		n.Tables = append(n.Tables, NamedTable{Name: name, Table: table.New(db, n.Policy)})
	}
	return n
}

// wantRows checks the numbers of visible and stored rows in each open table.
func wantRows(t *testing.T, n Node, visible int, stored int64) {
	t.Helper()
	tables, _ := n.open()
	for _, one := range tables {
		if st := one.State(); st.Count(engine.Train) != visible || st.Len() != stored {
			t.Errorf("table %s shows %d of %d rows, want %d of %d", st.Schema.Name,
				st.Count(engine.Train), st.Len(), visible, stored)
		}
	}
}

// A table that cannot be opened leaves an erasure unfinished, but does not delay the erasure in
// other tables.
func TestErasureEndsWhenAllTablesAreDone(t *testing.T) {
	sound := newNode(t, "a", "b")
	n := Node{sound.Policy, append(sound.Tables, NamedTable{Name: "c", Err: errors.New("cut")})}
	o, err := n.FindOwner(t.Context(), "3", false)
	if err != nil || o.Count() != 2 {
		t.Fatalf("%+v, %v", o, err)
	}
	nodetest.WantError(t, o.Err(), "table c: cut")
	must(t, n.OrderErasure(o))
	orders := n.Policy.Tombstones().Orders()
	nodetest.WantError(t, n.FinishErasures(t.Context(), orders), "not finished", "table c: cut")
	wantRows(t, n, 3, 3)
	if !n.TombstoneOf(o).Unfinished {
		t.Error("the erasure counts as finished")
	}
	must(t, sound.FinishErasures(t.Context(), orders))
	if n.TombstoneOf(o).Unfinished {
		t.Error("the erasure stays unfinished")
	}
	nodetest.WantError(t, n.OrderErasure(&Owned{}), "was not returned by FindOwner")
}

func TestSuspensionOnlyHides(t *testing.T) {
	n := newNode(t, "a", "b")
	must(t, n.Suspend(t.Context(), []string{"1", "2"}, false))
	wantRows(t, n, 2, 4)
	must(t, n.Suspend(t.Context(), nil, false))
	wantRows(t, n, 4, 4)
}

func TestExpiryHidesBeforeItDestroys(t *testing.T) {
	n, now := newNode(t, "a"), func() time.Time { return today }
	must(t, n.Policy.SetKeep(table.Keep{All: 3*day + time.Hour, Now: now, Machine: now}))
	exists := func(name string) bool { return name == "a" }
	first, err := n.Expire(t.Context(), Sweep{}, nil, exists)
	if err != nil || first[0].Hidden != 1 || first[0].Why == "" {
		t.Fatalf("%+v, %v", first, err)
	}
	wantRows(t, n, 3, 4)
	second, err := n.Expire(t.Context(), Sweep{Confirm: true}, first, exists)
	if err != nil || second[0].Destroyed != 1 || second[0].Hidden != 0 {
		t.Fatalf("%+v, %v", second, err)
	}
	wantRows(t, n, 3, 3)
}
