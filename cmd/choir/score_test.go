package main

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
)

const ordersSchema = `name: orders
unit: order
label: returned
ignore: [order]
columns:
  - {name: at, kind: time, zone: Europe/Berlin}
  - {name: hour, of: at, part: hour}
  - {name: weekday, of: at, part: weekday}
  - {name: price, kind: numeric, max: 1000, longTail: true}
  - {name: discount, kind: numeric, min: -30, max: 10}
  - {name: items, kind: numeric, max: 10}
  - {name: category, kind: category, categories: [shoes, skirts, coats, bags]}
  - {name: member, kind: boolean}
  - {name: returned, kind: boolean, required: true}
`

// ordersFile returns n synthetic orders in the format "csv", "german" or "jsonl".
func ordersFile(n int, form string) []byte {
	var b bytes.Buffer
	header := "order,at,price,discount,items,category,member,returned\n"
	line := "%d,%s,%s,%s,%d,%s,%v,%v\n"
	layout, point := time.DateTime, "."
	switch form {
	case "german":
		header, line = strings.ReplaceAll(header, ",", ";"), strings.ReplaceAll(line, ",", ";")
		layout, point = "02.01.2006 15:04", ","
	case "jsonl":
		header, line = "", `{"order":%d,"at":%q,"price":%s,"discount":%s,"items":%d,"category":%q,`+
			`"member":%v,"returned":%v}`+"\n"
	}
	b.WriteString(header)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		at, price, kind := time.Unix(1.7e9+r.Int64N(1e7), 0).UTC(), r.IntN(200), r.IntN(4)
		fmt.Fprintf(&b, line, i, at.Format(layout), fmt.Sprint(price, point, r.IntN(100)),
			fmt.Sprint(-r.IntN(20), point, r.IntN(10)), 1+r.IntN(6),
			[]string{"shoes", "skirts", "coats", "bags"}[kind], r.IntN(2) == 0,
			r.IntN(400) < price+50*kind)
	}
	return b.Bytes()
}

func BenchmarkScoreFile(b *testing.B) {
	const rows = 100_000
	dir := b.TempDir()
	write := func(name string, body []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, body, 0o600); err != nil {
			b.Fatal(err)
		}
		return path
	}
	choir := func(b *testing.B, args ...string) {
		var said bytes.Buffer
		if run(b.Context(), args, &cli.Terminal{Out: io.Discard, Err: &said}) != exitOK {
			b.Fatal(&said)
		}
	}
	schema, train := write("s.yaml", []byte(ordersSchema)), write("t.csv", ordersFile(5000, "csv"))
	for _, family := range []string{"trees", "mlp"} {
		model := filepath.Join(dir, family+".safetensors")
		choir(b, "train", "--data", train, "--schema", schema, "--model", family, "--out", model)
		for _, form := range []string{"csv", "german", "jsonl"} {
			b.Run(family+"/"+form, func(b *testing.B) {
				file := write(form, ordersFile(rows, form))
				for b.Loop() {
					choir(b, "predict", model, file)
				}
				b.ReportMetric(float64(rows*b.N)/b.Elapsed().Seconds(), "rows/s")
			})
		}
	}
}
