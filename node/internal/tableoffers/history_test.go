package tableoffers

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/historycache"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

func payments(rows int) string {
	csv := "n,customer,at,y,terminal\n"
	for n := range rows {
		csv += fmt.Sprintf("%d,c%d,2024-01-%02d,%d,t%[4]d\n", n, n%7, 1+n/4, n%2)
	}
	return csv
}

func changesFor(tables *store.Tables, offered *schemas.Schema) []Change {
	return Changes([]*choirv1.TableOffer{offerOf(offered)}, tables,
		func(*store.Store, *schemas.Schema) error { return nil })
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestATableGainsHistory(t *testing.T) {
	key, owner := []string{":9999", `:9999,"key":true`}, `{"name":"customer","owner":true,"required":true},`
	for name, c := range map[string]struct {
		both, gained []string
		rows         int
	}{
		"same file":     {rows: 40},
		"longer file":   {rows: 60},
		"strict":        {both: []string{`"grow":true,`, ""}, rows: 40},
		"no owner":      {both: []string{owner, "", `"ignore":[`, `"ignore":["customer",`}, rows: 40},
		"key":           {both: key, rows: 60},
		"new key":       {gained: key, rows: 60},
		"entity in key": {both: append(key, owner, owner+`{"name":"terminal","key":true},`), rows: 60},
	} {
		t.Run(name, func(t *testing.T) {
			tables := storetest.Tables(t, t.TempDir())
			first := nodetest.Payments(t, append(c.both, nodetest.PaymentHistory, "")...)
			offered := nodetest.Payments(t, slices.Concat(c.both, c.gained)...)
			table, err := tables.SetSchema("", first)
			noError(t, err)
			storetest.ImportAs(t, table, store.Source{Part: store.Train}, payments(40))
			job, changes := offered.WithoutKeys(), changesFor(tables, offered)
			if why := store.Misfit(table.Schema(), job); !strings.Contains(why, "--accept") ||
				!strings.Contains(fmt.Sprint(changes), "predictions can reveal") {
				t.Fatalf("before the owner accepts: %q, %+v", why, changes)
			}
			noError(t, table.SetSchema(changes[0].Schema))
			if first.Grow { // a nightly import may still name the first schema file
				noError(t, table.SetSchema(first))
			}
			if left := changesFor(tables, offered); len(left) > 0 || first.Grow && !table.Declares(job) {
				t.Errorf("the job is not accepted: %+v", left)
			}
			lookup := new(historycache.Cache).Lookup(table, job)
			noError(t, lookup.With(func(*history.Index) {}))
			storetest.ImportAs(t, table, store.Source{Part: store.Train}, payments(c.rows))
			storetest.WantRows(t, table, c.rows)
			rows, err := table.RowsAs(job, store.Train)
			noError(t, err)
			for _, row := range rows {
				noError(t, lookup.With(func(x *history.Index) { lookup.Fill(x, row) }))
				if mean := lookup.Features(row)[0]; row[0] >= 4 && mean != math.Mod(row[0], 2) {
					t.Fatalf("row %v has the mean %v", row[0], mean)
				}
			}
			done, err := table.Import(t.Context(), strings.NewReader("n,customer,at,y\n99,c,2024-02-01,1\n"),
				store.Source{Name: "short"})
			if !strings.Contains(fmt.Sprint(done.Skipped.Absent, err), "terminal") {
				t.Errorf("a file without the entity: %v, %v", done, err)
			}
		})
	}
}

func TestACategoryBecomesAnEntityOnlyInAnEmptyTable(t *testing.T) {
	tables, offered := storetest.Tables(t, t.TempDir()), nodetest.Payments(t)
	table, err := tables.SetSchema("", nodetest.Payments(t, nodetest.PaymentHistory, "",
		`"ignore":["terminal"],"columns":[`,
		`"columns":[{"name":"terminal","kind":"category","categories":["t0","t1"]},`))
	noError(t, err)
	storetest.Import(t, table, store.Train, payments(40))
	if c := changesFor(tables, offered); !strings.Contains(c[0].Conflict, "delete the imports") {
		t.Errorf("%+v", c)
	}
	nodetest.WantError(t, table.SetSchema(offered), "delete all imports")
	_, err = table.Delete(table.List()[0].ID)
	noError(t, err)
	noError(t, table.SetSchema(offered))
	storetest.Import(t, table, store.Train, payments(40))
	if left := changesFor(tables, offered); len(left) > 0 {
		t.Errorf("%+v", left)
	}
}
