package rowsfile

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/infer"
)

// linesFile returns 60 days with six orders of two different items each. The label comes last.
func linesFile(columns string) string {
	rng, names, item := rand.New(rand.NewPCG(1, 2)), strings.Fields(columns), 0
	header := strings.Join(names[:len(names)-1], ",") + ",back"
	return rows(header, 720, func(i int) string {
		day, order := i/12, i/2
		at := time.Date(2020, 5, 1+day, 6+order%6*3, order*7%60, 0, 0, time.FixedZone("", -36000))
		item = (item + 1 + rng.IntN(11)) % 12
		values := map[string]any{"time": at.Format(time.DateTime), "date": at.Format(time.DateOnly),
			"at": at.Format(time.RFC3339), "order_id": 70000 + order, "invoice_id": 70000 + i,
			"line": 1 + i%2, "customer_id": fmt.Sprint("c", order%70), "item": fmt.Sprint("sku", item),
			"article": fmt.Sprint("a", (day*day*7+i%12*13)%157), "title": fmt.Sprint("tea", item),
			"shelf": []string{"top", "low"}[item%2], "promo": i%50 == 0, "holiday": day%9 == 0,
			"one": 1, "flag": i % 2, "units": 1 + i%3 - i%40/39*5, "profit": rng.IntN(9) - 4}
		var cells []string
		for _, name := range names {
			cells = append(cells, fmt.Sprint(values[name]))
		}
		return strings.Join(cells, ",")
	})
}

func TestDraftsSumLines(t *testing.T) {
	for _, c := range []struct {
		columns, by, step, keep, want, not string
		asIs                               bool
	}{
		{columns: "order_id time customer_id item title shelf promo units", by: "item",
			want: "step: 1d, totals: true}|logPredictions|splitBy: 1d|name: shelf|" +
				"--keep promo|--keep title|count as 0|part: weekday",
			not: "key: true|min:|tea1|sku1|part: hour|leakage|warning|zone:"},
		{columns: "order_id line time item units", by: "node,item",
			want: "by: [item, node]|name: line, key: true"},
		{columns: "invoice_id time item units", by: "item", want: "group: true", not: "key: true"},
		{columns: "time item one", by: "item", want: "totals: true", not: "key: true|warning"},
		{columns: "date item flag", by: "item", want: "back, kind: numeric", not: "key: true"},
		{columns: "date article units", by: "article", want: "kind: time, key: true"},
		{columns: "at item one", by: "node", want: "max: 60,|-10:00", not: "count as 0"},
		{columns: "time item profit", by: "item", want: "min: -"},
		{columns: "time item one", by: "node", step: "7d", want: "max: 420,", not: "weekday"},
		{columns: "time item one", by: "item", step: "1h", want: "step: 1h|part: hour"},
		{columns: "date item one", by: "item", step: "1h", want: "are 1d apart"},
		{columns: "time item promo units", by: "item", keep: "promo",
			want: "column promo: it differs|previous value", not: "plans:"},
		{columns: "time item promo units", by: "item", keep: "promo", asIs: true,
			want: "plans: [promo]", not: "previous value"},
		{columns: "time item holiday units", by: "item", keep: "holiday", want: "plans: [holiday]",
			not: "previous value"},
		{columns: "time item shelf units", by: "item", keep: "shelf", want: "totals: true}"},
		{columns: "time customer_id item units", by: "customer_id", want: "is the owner"},
		{columns: "time item units", want: "--history to sum"},
	} {
		flags, file := DraftFlags{Horizon: "14d", Step: c.step}, linesFile(c.columns)
		if c.by != "" {
			flags.History = strings.Split(c.by, ",")
		}
		if c.keep != "" {
			flags.Keep = []string{c.keep}
		}
		d, err := draftChainFrom(t, SchemaSource{Flags: &Flags{AsIs: c.asIs}, DraftFlags: flags,
			Draft: infer.DraftOptions{Assume: true}, Review: SchemaSource.CheckLeakage}, "", file,
			strings.ReplaceAll(file, "2020-", "2021-"))
		got := fmt.Sprint(err)
		if err == nil {
			got = string(d.Text) + d.warned
		}
		for part := range strings.SplitSeq(c.want+"|"+cmp.Or(c.not, "baskets"), "|") {
			if want := strings.Contains(c.want, part); strings.Contains(got, part) != want {
				t.Errorf("%+v: contains %q is not %v in\n%s", c, part, want, got)
			}
		}
	}
}
