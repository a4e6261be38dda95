package acceptance

import (
	"log/slog"
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
	"choir.example/node/store"
)

// The release in use gets the same losses, whichever encoder the next release uses for texts.
func TestReleasesOfOtherEncodersAreCompared(t *testing.T) {
	t.Parallel()
	e, tables := texttest.NewEncoders(t), storetest.Tables(t, t.TempDir())
	table := texttest.Table(t, tables)
	storetest.Import(t, table, store.Validation, texttest.CSV(0, 40))
	pool := examples.NewPool(fedtest.Must(examples.NewBudget("", 0)))
	pool.Backlog = embedding.New(tables, e, slog.Default())
	schemas := []*schemas.Schema{e.Schema, e.Add(t, 2), texttest.Schema(t, texttest.Hashes)}
	for i, used := range schemas {
		var want []float64
		for k, next := range schemas {
			old, rows := texttest.Model(t, used), fedtest.Must(pool.Background(table, next))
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

// Checking a release leaves a large backlog of texts to the background encoder, which runs only
// during the training hours.
func TestComparisonEncodesFewTexts(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	e, tables := texttest.NewEncoders(t), storetest.Tables(t, t.TempDir())
	table := texttest.Table(t, tables)
	storetest.Import(t, table, store.Validation, texttest.CSV(0, embedding.SmallBacklog+1))
	pool := examples.NewPool(fedtest.Must(examples.NewBudget("", 0)))
	pool.Backlog = embedding.New(tables, e, slog.Default())
	hashes := texttest.Schema(t, texttest.Hashes)
	compared := func(used, next *schemas.Schema) int {
		old, rows := texttest.Model(t, used), fedtest.Must(pool.Background(table, next))
		defer rows.Close()
		before, now, err := measureBoth(old, old.Predictor(), texttest.Model(t, next), rows)
		if err != nil || len(before.losses) != len(now.losses) {
			t.Fatalf("%d and %d losses (%v)", len(before.losses), len(now.losses), err)
		}
		return len(now.losses)
	}
	if n := compared(hashes, e.Schema); n != maxUnencodedRows ||
		e.Texts.Load() > 2*maxUnencodedRows {
		t.Errorf("%d rows were compared, and %d texts encoded", n, e.Texts.Load())
	}
	if n := compared(e.Add(t, 2), hashes); n != maxUnencodedRows {
		t.Errorf("%d rows were compared with a release whose encoder is behind", n)
	}
	if n := compared(hashes, e.Schema); n != embedding.SmallBacklog+1 {
		t.Errorf("%d rows were compared with a small backlog, want all", n)
	}
}
