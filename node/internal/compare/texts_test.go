package compare

import (
	"log/slog"
	"math"
	"slices"
	"testing"

	"choir.example/model/data"
	"choir.example/node/internal/backlog"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
	"choir.example/node/store"
)

// A release in use has the same losses, whichever way the next one reads the texts.
func TestReleasesOfOtherEncodersAreCompared(t *testing.T) {
	t.Parallel()
	e, tables := texttest.NewEncoders(t), storetest.Tables(t, t.TempDir())
	table := texttest.Table(t, tables)
	storetest.Import(t, table, store.Validation, texttest.CSV(0, 40))
	pool := examples.NewPool(fedtest.Must(examples.NewBudget("", 0)))
	pool.Backlog = backlog.New(tables, e, slog.Default())
	schemas := []*data.Schema{e.Schema, e.Add(t, 2), texttest.Schema(t, texttest.Hashes)}
	for i, used := range schemas {
		var want []float64
		for k, next := range schemas {
			old, rows := texttest.Model(t, used), fedtest.Must(pool.Aside(table, next))
			before, _, err := measureBoth(old, old.Predictor(), texttest.Model(t, next), rows)
			rows.Close()
			var losses []float64
			for _, loss := range before.losses {
				losses = append(losses, float64(loss))
			}
			if want == nil {
				want = losses
			}
			if err != nil || len(losses) != 40 || !slices.Equal(losses, want) ||
				slices.ContainsFunc(losses, math.IsNaN) {
				t.Errorf("schema %d before %d: losses %.3v (%v), want %.3v", i, k, losses, err, want)
			}
		}
	}
	if n := e.Texts.Load(); n != 2*40 {
		t.Errorf("%d texts were encoded, want 40 by each encoder", n)
	}
}
