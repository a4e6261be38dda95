package store

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
)

// manyOrders streams a file of orders.
func manyOrders(from, to int) io.Reader {
	r, w := io.Pipe()
	go func() {
		for at := from; at < to; at += 1000 {
			file := ordersFrom(at, min(at+1000, to))
			if at > from {
				_, file, _ = strings.Cut(file, "\n")
			}
			if _, err := io.WriteString(w, file); err != nil {
				return
			}
		}
		w.Close()
	}()
	return r
}

// watchHeap starts sampling the heap, and returns a function that reports the peak live heap.
func watchHeap(b *testing.B) (report func()) {
	var limit atomic.Uint64
	ticks, stop := time.NewTicker(20*time.Millisecond), make(chan struct{})
	go func() {
		for {
			select {
			case <-stop:
				return
			case <-ticks.C:
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				limit.Store(max(limit.Load(), m.HeapAlloc))
			}
		}
	}()
	return func() {
		close(stop)
		b.ReportMetric(float64(limit.Load())/(1<<20), "heap-MiB")
	}
}

// BenchmarkKeyed fills a table, imports the same rows and a few more, and then appends batches of
// 100 new rows. Run it with -benchtime 1x.
func BenchmarkKeyed(b *testing.B) {
	s, rows := ordersStore(b, orderKey), tier.Size(1_000_000)
	for _, name := range []string{"first", "again"} {
		b.Run(name, func(b *testing.B) {
			defer watchHeap(b)()
			rows += 100
			_, err := s.Import(b.Context(), manyOrders(0, rows), Source{Name: name})
			must(b, err)
			b.ReportMetric(float64(rows)/b.Elapsed().Seconds(), "rows/s")
		})
	}
	b.Run("batches", func(b *testing.B) {
		const batches = 500
		defer watchHeap(b)()
		for range batches {
			got, err := s.Append(b.Context(), bytes.NewBufferString(ordersFrom(rows, rows+100)),
				Source{}, fmt.Sprint(rows))
			rows += 100
			if err != nil || got.Added != 100 {
				b.Fatal(got.Added, err)
			}
		}
		b.ReportMetric(100*batches/b.Elapsed().Seconds(), "rows/s")
	})
}
