package erasure

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

func TestDamageLeavesAnErasurePartial(t *testing.T) {
	dir := t.TempDir()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	ok(err)
	tables, err := store.OpenTables(dir, box)
	ok(err)
	for _, name := range []string{"sound", "damaged"} {
		table, err := tables.SetSchema(name, nodetest.ParseSchema(t, `{"name":"t","unit":"row",
			"label":"y","columns":[{"name":"who","kind":"id","owner":true,"min":1,"max":9},
			{"name":"n","kind":"boolean"},{"name":"y","kind":"boolean"}]}`))
		ok(err)
		_, err = table.Import(t.Context(), strings.NewReader("who,n,y\n7,1,1\n"), store.Source{})
		ok(err)
	}
	ok(tables.Close())
	files, _ := filepath.Glob(filepath.Join(dir, store.TablesDir, "*", store.FileName))
	nodetest.WriteFile(t, files[0], []byte("no database"))
	tables, err = store.OpenTables(dir, box)
	ok(err)
	defer tables.Close()

	r := &Eraser{Tables: tables, Log: slog.New(slog.DiscardHandler), TrainerData: true,
		DropState: func() (func(), error) { return func() {}, nil }}
	for id, rows := range map[string]int{"7": 1, "8": 0} {
		found, err := r.Erase(t.Context(), id)
		nodetest.WantError(t, err, "not finished", "table damaged")
		if found == nil || found.Count() != rows || fmt.Sprint(found.Gaps()) != "[trainer damage]" {
			t.Errorf("customer %s: %+v", id, found)
		}
	}
	if left, err := r.Show(t.Context(), "7"); err != nil || left.Count() > 0 {
		t.Errorf("the sound table keeps %+v, %v", left, err)
	}
}

func TestALateErasureDestroysDerivedDataOnce(t *testing.T) {
	for _, how := range []string{"import", "post", "restart"} {
		synctest.Test(t, func(t *testing.T) {
			ok := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(27 * 365 * 24 * time.Hour) // to a plausible date
			dir := t.TempDir()
			box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
			ok(nil, err)
			tables, err := store.OpenTables(dir, box)
			ok(nil, err)
			defer func() { ok(nil, tables.Close()) }()
			table, err := tables.SetSchema("t", nodetest.ParseSchema(t, `{"name":"t","unit":"row",
				"label":"item","baskets":true,"columns":[{"name":"at","kind":"time","required":true},
				{"name":"session","kind":"key","session":true},
				{"name":"who","kind":"id","owner":true,"min":1,"max":9},
				{"name":"item","kind":"id","min":1,"max":2,"categories":["a","b"]},
				{"name":"history","kind":"sequence","length":2,"max":2,"of":"item","by":"session"}]}`))
			ok(nil, err)
			send := func(event string) {
				t.Helper()
				rows := strings.NewReader(fmt.Sprintf("at,session,who,item\n%d,%s\n",
					time.Now().Unix()-24*60*60, event))
				if how == "post" {
					ok(table.Append(t.Context(), rows, store.Source{}, ""))
				} else {
					ok(table.Import(t.Context(), rows, store.Source{Name: event}))
				}
				synctest.Wait()
			}
			var dropped []string
			drop := func(what string) func() (func(), error) {
				return func() (func(), error) {
					dropped = append(dropped, what)
					return func() {}, nil
				}
			}
			r := &Eraser{Tables: tables, Log: slog.New(slog.DiscardHandler), Now: time.Now,
				DropState: drop("state"), DropPersonal: drop("personal")}
			ok(r.Erase(t.Context(), "7"))
			dropped = nil
			stop := r.Start(t.Context())
			send("s,,a")
			send("empty,7,b") // a session without rows costs no personal model
			if how == "restart" {
				stop()
			}
			send("s,7,b")
			if how == "restart" {
				ok(nil, tables.Close())
				tables, err = store.OpenTables(dir, box)
				ok(nil, err)
				r.Tables = tables
				stop = r.Start(t.Context())
			}
			stop()
			if fmt.Sprint(dropped) != "[personal state]" || tables.FindLate() != nil {
				t.Errorf("%s: dropped %v, left %v", how, dropped, tables.FindLate())
			}
		})
	}
}
