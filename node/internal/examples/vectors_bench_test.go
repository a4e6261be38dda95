package examples

import (
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
	"choir.example/node/store"
)

// BenchmarkManyTexts times a shuffled pass over 100,000 cached vectors. It fails if the table and
// the pass use more memory than a node with 64 MiB allows for rows.
func BenchmarkManyTexts(b *testing.B) {
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const n, batch = 100_000, 1000
	e, tables := texttest.NewEncoders(b), storetest.Tables(b, b.TempDir())
	table, before := texttest.Table(b, tables), heap()
	storetest.Import(b, table, store.Train, texttest.CSV(0, n))
	pool := NewPool(Budget{Memory: 64 * mib, Explicit: true, MaxRows: DefaultMaxRows})
	pool.Backlog = embedding.New(tables, e, slog.Default())
	start := time.Now()
	check(pool.Backlog.Finish(b.Context(), table, e.Schema, math.MaxInt64))
	encoding := time.Since(start)
	r, err := pool.Round(table, e.Schema)
	check(err)
	defer r.Close()
	var work fedavg.Work
	check(r.Train(texttest.Model(b, e.Schema).Statistics, &work, false))
	x, y := make([]float32, batch*e.Schema.Features()), make([]float32, batch)
	for b.Loop() {
		work.Source.Begin(rand.New(rand.NewPCG(1, 2)))
		for range n / batch {
			check(work.Source.Read(x, y))
		}
	}
	held := heap() - before
	runtime.KeepAlive(work)
	b.ReportMetric(float64(held)/mib, "MiB-held")
	b.ReportMetric(encoding.Seconds(), "s-encoding")
	if held > pool.forRows() || e.Texts.Load() != n {
		b.Errorf("it holds %d bytes, and has encoded %d texts", held, e.Texts.Load())
	}
}
