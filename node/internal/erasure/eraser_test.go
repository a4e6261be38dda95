package erasure

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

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
