package columncheck

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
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
		w := Open(dir, fedtest.Box(t, dir), tables, func(*schemas.Schema) bool { return false },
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

// Coordinators learn whether a node declines, so they must not be able to test many ranges.
func TestOnlyARestartLetsNewStatisticsStopANode(t *testing.T) {
	dir := t.TempDir()
	schema := nodetest.ParseSchema(t, basketsSchema)
	schema.Grow = true
	tables := storetest.Tables(t, dir)
	csv, own := baskets(200, 100)
	storetest.Import(t, fedtest.Must(tables.SetSchema("", schema)), store.Train, csv)
	w := Open(dir, fedtest.Box(t, dir), tables, func(*schemas.Schema) bool { return true },
		slog.New(slog.DiscardHandler))
	job := Job{Name: "daily", Model: "m", Schema: schema, Masked: true, Waits: true}
	waits := func(factor float64) bool {
		_, others := baskets(2000, factor)
		w.FollowRestarts(job)
		w.RecordSums(job.Name, schemas.Collect(schema, own))
		w.Follow(t.Context(), job, statisticsOf(schema, slices.Concat(own, others)))
		return w.OtherUnits(t.Context(), job.Name) != ""
	}
	for _, factor := range []float64{100, 10, 1, .1} {
		if waits(factor) {
			t.Errorf("statistics with factor %v stop the node", factor)
		}
	}
	job.Restarts++
	if !waits(1) {
		t.Error("a restart hides another unit")
	}
	job.Restarts++
	if waits(100) {
		t.Error("the node still waits after a restart in its own unit")
	}
}
