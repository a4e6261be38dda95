package examples

import (
	"bytes"
	"io"
	"testing"

	"choir.example/internal/job"
	"choir.example/model/data"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// BenchmarkRound trains the default network on 100,000 sessions, for each way to hold them.
func BenchmarkRound(b *testing.B) {
	shop, err := data.GenerateShop(1, 1000, 250, 100_000)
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
