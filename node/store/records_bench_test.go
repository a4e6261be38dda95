package store

import (
	"bufio"
	"fmt"
	"io"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

const linesPerDay = 2500

// salesOfDays streams an export of a table in tableKinds. Day 0 is `zero`.
func salesOfDays(kind string, zero time.Time, first, last int) io.Reader {
	r, w := io.Pipe()
	go func() {
		out := bufio.NewWriter(w)
		fmt.Fprintln(out, "order,at,customer,item,quantity,serial,returned")
		for n := first * linesPerDay; n < (last+1)*linesPerDay; n++ {
			order := n
			if kind != "keys" {
				order -= n % 4
			}
			at := zero.AddDate(0, 0, n/linesPerDay).Unix() + int64(order%linesPerDay*10)
			fmt.Fprintf(out, "%d,%d,c%d,%d,%d,%d,%v\n", order, at, order%9973, 1+n%97, 1+n%3,
				n*211%999_983, n%7 == 0)
		}
		_ = w.CloseWithError(out.Flush())
	}()
	return r
}

// BenchmarkOverlap imports a week with one new day into tables of two sizes, and then all rows
// again. Run it with -benchtime 1x.
func BenchmarkOverlap(b *testing.B) {
	for _, kind := range []string{"keys", "orders", "days", "events"} {
		for _, days := range []int{tier.Size(40), tier.Size(400)} {
			b.Run(fmt.Sprint(kind, "/", days*linesPerDay), func(b *testing.B) {
				benchmarkOverlap(b, kind, days)
			})
		}
	}
}

func benchmarkOverlap(b *testing.B, kind string, days int) {
	f := newForgetful(b)
	schema := nodetest.ParseSchema(b,
		`{"name":"t","unit":"row","grow":true,`+tableKinds[kind]+commonColumns)
	if kind == "orders" || kind == "events" {
		schema.Ignore = append(schema.Ignore, "returned")
	}
	s, err := f.SetSchema("t", schema)
	f.ok(err)
	zero := f.now.Truncate(oneDay).AddDate(0, 0, -days-3)
	load := func(b *testing.B, first, last, want int) {
		got, err := s.Import(b.Context(), salesOfDays(kind, zero, first, last), Source{})
		if err != nil || got.Added != want*linesPerDay {
			b.Fatal(got, err)
		}
	}
	load(b, 0, days-1, days)
	b.Run("week", func(b *testing.B) { load(b, days-6, days, 1) })
	b.Run("all", func(b *testing.B) {
		defer watchHeap(b)()
		load(b, 0, days+1, 1)
	})
}
