package store

import (
	"bytes"
	"path/filepath"
	"runtime"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/store/internal/table"
)

// sessionStore returns a store with 100,000 web-shop sessions.
func sessionStore(b *testing.B) *Store {
	schema, csv := sessions(b, 12_330)
	header, body, _ := bytes.Cut(csv, []byte("\n"))
	s := openTestStore(b, b.TempDir())
	must(b, s.SetSchema(schema))
	_, err := s.Import(b.Context(), &sessionsReader{rest: append(bytes.Clone(header), '\n'),
		line: body, left: int64(tier.Size(100_000)) * int64(len(body)) / 12_330},
		Source{Name: "sessions.csv"})
	must(b, err)
	return s
}

func BenchmarkScan(b *testing.B) {
	sn, rows := sessionStore(b).Snapshot(), 0
	defer sn.Close()
	for b.Loop() {
		must(b, sn.Scan(func(schemas.Row, *Meta) error { rows++; return nil }))
	}
	b.ReportMetric(float64(rows)/b.Elapsed().Seconds(), "rows/s")
}

// BenchmarkOpen also reports the memory that an open store keeps.
func BenchmarkOpen(b *testing.B) {
	s := sessionStore(b)
	dir := filepath.Dir(s.db().Path())
	key := dataKey(b, dir)
	for b.Loop() {
		must(b, s.Close())
		var err error
		s, err = Open(dir, key)
		must(b, err)
	}
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // the second collection empties the pools
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	rows, open := float64(s.List()[0].Rows), heap()
	must(b, s.Close())
	s = nil
	b.ReportMetric((open-heap())/rows, "heap-B/row")
}

// BenchmarkSmallCommits appends 100 rows in each commit.
func BenchmarkSmallCommits(b *testing.B) {
	s := sessionStore(b)
	sn := s.Snapshot()
	var rows Batch
	must(b, sn.Read(0, &rows))
	sn.Close()
	for b.Loop() {
		must(b, commitEdit(b, s, func(tx *table.Tx) error {
			to, err := tx.OpenImport("http", DefaultShares())
			for i := 0; i < 100 && err == nil; i++ {
				_, err = to.Add(rows.Row(i), Meta{Part: Train})
			}
			return err
		}))
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commits/s")
}
