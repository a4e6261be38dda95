package examples

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/job"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// BenchmarkRound trains the default network on 100,000 sessions, for each way of holding them in
// memory.
func BenchmarkRound(b *testing.B) {
	shop, err := samples.GenerateShop(1, 1000, 250, 100_000)
	check(b, err)
	schema, _, _, err := shop.Rows()
	check(b, err)
	var csv bytes.Buffer
	check(b, shop.Sessions(&csv, io.Discard, func(_, _ int64) {}))
	table := storetest.Open(b, b.TempDir())
	check(b, table.SetSchema(schema))
	storetest.Import(b, table, store.Train, csv.String())
	l := lessonOf(b, table, job.Defaults().Complete(job.Basis{Schema: schema}).Settings)
	for name, room := range map[string]int64{"features": plenty, "rows": 24 << 20,
		"stream": 15 << 20} {
		p := poolOf(room)
		l.work(p, 1)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				l.update(l.work(p, 1))
			}
		})
	}
}

// BenchmarkWindow selects the newest quarter of two million rows with the minimum memory. It
// measures the first selection, and another one after a new row has arrived.
func BenchmarkWindow(b *testing.B) {
	const n = 2_000_000
	for name, rows := range map[string][]int{"sorted": numbers(0, n),
		"shuffled": rand.New(rand.NewPCG(1, 2)).Perm(n)} {
		d := newDiary(b, timeColumn)
		d.put(0, rows)
		w := review.Window{At: time.Now().UnixMilli(), Newest: 250_000}
		budget, _ := NewBudget("48MiB", 0)
		round := func() {
			r := d.reader(w, w)
			defer r.Close()
			for _, part := range []store.Part{store.Train, store.Validation} {
				_, err := r.Count(part)
				check(b, err)
			}
		}
		b.Run(name+"/first", func(b *testing.B) {
			for b.Loop() {
				d.pool = NewPool(budget)
				round()
			}
		})
		arrive := func() {
			check(b, d.table.AddExample(fmt.Sprint(d.table.Revision()), schemas.Row{n, 0, 0},
				time.Now().Add(time.Minute)))
			round()
		}
		arrive()
		b.Run(name+"/again", func(b *testing.B) {
			for b.Loop() {
				arrive()
			}
		})
	}
}
