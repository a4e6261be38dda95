package columncheck

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestAConfirmationCoversOnlyNumbersLikeTheStoredOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, schema := t.TempDir(), nodetest.ParseSchema(t, basketsSchema)
		schema.Grow = true
		tables := storetest.Tables(t, dir)
		table := fedtest.Must(tables.SetSchema("", schema))
		w := Open(dir, fedtest.Box(t, dir), tables, func() bool { return false },
			slog.New(slog.DiscardHandler))
		csv, own := baskets(200, 10)
		storetest.Import(t, table, store.Train, csv)
		_, others := baskets(2000, 1)
		w.Follow(t.Context(), Job{Name: "daily", Model: "m", Schema: schema, Waits: true},
			statisticsOf(schema, slices.Concat(own, others)))
		expect := func(step string, waits bool) {
			t.Helper()
			how, alerts := w.OtherUnits(t.Context(), "daily"), w.Alerts(t.Context())
			if (how != "") != waits || (len(alerts) == 1) != waits {
				t.Errorf("%s: %q, and alerts %v", step, how, alerts)
			}
		}
		add := func(rows int, factor float64) {
			time.Sleep(time.Hour)
			csv, _ := baskets(rows, factor)
			storetest.Import(t, table, store.Train, csv)
		}
		expect("a tenfold price", false)
		add(60, 1000)
		expect("cents", true)
		fedtest.Must(table.ConfirmUnits(t.Context()))
		expect("confirmed", false)
		add(300, 1100)
		expect("more of the same", false)
		add(70, 200_000)
		expect("another unit", true)
	})
}
