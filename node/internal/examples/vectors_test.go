package examples

import (
	"log/slog"
	"math"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
	"choir.example/node/store"
)

// However a reader holds its examples, they contain the encoder's vectors, and each vector is
// computed once.
func TestReadersGiveVectors(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const n = 200
	e, tables := texttest.NewEncoders(t), storetest.Tables(t, t.TempDir())
	table := texttest.Table(t, tables)
	storetest.Import(t, table, store.Train, texttest.CSV(0, n-1)+"7,,1\n")
	rows, err := table.RowsAs(e.Schema, store.Train)
	check(err)
	stats, err := schemas.NewStatistics(e.Schema, schemas.Collect(e.Schema, rows))
	check(err)
	_, err = e.Set.EncodeRows(e.Schema, rows)
	check(err)
	want, _ := stats.Matrix(rows)

	pool := NewPool(Budget{Memory: MinMemory, MaxRows: DefaultMaxRows})
	pool.Backlog = embedding.New(tables, e, slog.Default())
	for _, room := range []int64{16 << 10, 16 * mib} {
		r, err := pool.reader(table, e.Schema, room)
		check(err)
		defer r.Close()
		_, _, err = r.Statistics(math.MaxInt64)
		check(err)
		var work fedavg.Work
		check(r.Train(stats, &work, false))
		if streams := work.Source != nil; streams != (room < mib) {
			t.Fatalf("with %d bytes it streams: %v", room, streams)
		} else if streams {
			if e.Texts.Load() > 0 {
				t.Error("statistics or counts have waited for the encoder")
			}
			work.X = make([]float32, len(want))
			work.Source.Begin(nil)
			check(work.Source.Read(work.X, make([]float32, n)))
		}
		if !slices.Equal(work.X, want) {
			t.Errorf("with %d bytes the features differ", room)
		}

		private, err := r.Private(fedavg.Privacy{}, nil)
		check(err)
		var drawn []float32
		take := func(x, _ []float32, _ [][]int32) { drawn = append(drawn, x...) }
		check(private.drawRows(stats, func(rows int) (all []int32) {
			for i := range int32(rows) {
				all = append(all, i)
			}
			return all
		})(take))
		if !slices.Equal(drawn, want) {
			t.Errorf("with %d bytes the features of a private job differ", room)
		}
		private.privacy.User = "who"
		check(eachUserWindow(private.users(1), func(rows []schemas.Row) {
			if x, _ := stats.Matrix(rows); slices.ContainsFunc(x, func(v float32) bool { return v != v }) {
				t.Errorf("with %d bytes a user's rows lack vectors", room)
			}
		}))
	}
	if got := e.Texts.Load(); got != n-1 {
		t.Errorf("%d texts were encoded, want %d", got, n-1)
	}

	storetest.Import(t, table, store.Train, texttest.CSV(n, n+1))
	e.Gone.Store(true)
	r, err := pool.Background(table, e.Schema)
	check(err)
	defer r.Close()
	if err := r.Train(stats, &fedavg.Work{}, false); err == nil {
		t.Error("a reader without the encoder gave a part of the rows")
	}
}
