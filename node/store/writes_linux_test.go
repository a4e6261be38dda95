package store

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// singleRows is the number of rows that BenchmarkSingleRows adds one at a time.
const singleRows = 3000

// BenchmarkSingleRows reports the bytes that reach the disk for a row or an outcome that comes
// alone, as the kernel counts them. TMPDIR must be on a disk.
//
//	go test ./node/store -run '^$' -bench SingleRows -benchtime 1x
func BenchmarkSingleRows(b *testing.B) {
	at := schemas.Column{Name: "at", Kind: schemas.Time}
	for _, c := range []struct {
		name string
		more []schemas.Column
	}{{"plain", nil}, {"key,owner,time", []schemas.Column{orderKey, orderOwner, at}}} {
		for _, held := range []int{0, tier.Size(1_000_000)} {
			b.Run(fmt.Sprint(c.name, "/", held),
				func(b *testing.B) { singleRowsInto(b, c.more, held) })
		}
	}
}

func singleRowsInto(b *testing.B, more []schemas.Column, held int) {
	s, next := ordersStore(b, more...), 0
	file := func(rows int) string {
		next += rows
		text := ordersFrom(next-rows, next)
		if more != nil {
			text = strings.Replace(strings.ReplaceAll(text, "e\n", "e,2026-01-02T03:04:05Z\n"),
				"paid\n", "paid,at\n", 1)
		}
		return text
	}
	outcomes := func(rows int) {
		var all []Outcome
		first := next
		must(b, readers.ReadCSV(strings.NewReader(file(rows)), "", s.Schema(),
			func(line int, row schemas.Row) error {
				all = append(all, Outcome{ID: fmt.Sprint(first, "/", line),
					Rows: []schemas.Row{row}})
				return nil
			}))
		_, err := s.AddOutcomes(all, false, time.Now())
		must(b, err)
	}
	if held > 0 { // a tenth of the existing rows are feedback
		importOrders(b, s, file(held-held/10), Source{})
		for range 10 {
			outcomes(held / 100)
		}
	}
	measure := func(unit string, add func()) {
		before := writtenBytes(b)
		for range singleRows {
			add()
		}
		b.ReportMetric(float64(writtenBytes(b)-before)/1000/float64(singleRows), unit)
	}
	for b.Loop() {
		measure("kB/row", func() {
			_, err := s.Append(b.Context(), strings.NewReader(file(1)), Source{}, fmt.Sprint(next))
			must(b, err)
		})
		measure("kB/outcome", func() { outcomes(1) })
	}
}

func writtenBytes(b *testing.B) (n int64) {
	counts, err := os.ReadFile("/proc/self/io")
	must(b, err)
	_, rest, _ := strings.Cut(string(counts), "\nwrite_bytes:")
	_, err = fmt.Sscan(rest, &n)
	must(b, err)
	return n
}
