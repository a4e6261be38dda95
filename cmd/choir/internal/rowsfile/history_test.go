package rowsfile

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/infer"
	"choir.example/internal/testutil/tier"
)

// seriesFile returns 40 steps of each store and item, with a few gaps.
func seriesFile(stores, items int, at func(step int) string) string {
	rng := rand.New(rand.NewPCG(1, 2))
	return rows("date,store,item,noise,discount,back", 38*stores*items, func(i int) string {
		i += i / 19
		discount := rng.Float64()
		return fmt.Sprintf("%s,s%d,sku%d,%.2f,%.2f,%.2f", at(i/stores/items), i/items%stores, i%items,
			rng.Float64(), discount, 9*discount+9*rng.Float64())
	})
}

func stepping(months, days, hours int, layout string) func(int) string {
	zone, _ := time.LoadLocation("Europe/Berlin") // daylight saving time starts on 29 March 2020
	return func(n int) string {
		return time.Date(2020, 3, 28, 0, 0, 0, 0, zone).AddDate(0, n*months, n*days).
			Add(time.Duration(n*hours) * time.Hour).Format(layout)
	}
}

// paymentsFile returns 60 days of payments, and then `open` payments without a courier and a label.
func paymentsFile(open int) string {
	rng := rand.New(rand.NewPCG(1, 2))
	return rows("date,customer_id,terminal,courier_id,amount,back", 1200+open, func(i int) string {
		amount := 100 * rng.Float64()
		courier, label := fmt.Sprint(70000+rng.IntN(40)), fmt.Sprint(amount*rng.Float64() > 40)
		if i >= 1200 {
			courier, label = "", ""
		}
		return fmt.Sprintf("%s,c%d,T%d,%s,%.2f,%s", stepping(0, 1, 0, time.DateOnly)(i/20),
			rng.IntN(200), rng.IntN(150), courier, amount, label)
	})
}

func TestDraftsChooseAHistory(t *testing.T) {
	tier.Long.Require(t)
	daily := stepping(0, 1, 0, time.DateOnly)
	sales, payments := seriesFile(3, 4, daily), paymentsFile(0)
	replace := func(file, pattern, with string) string {
		return regexp.MustCompile(pattern).ReplaceAllString(file, with)
	}
	gaps := replace(sales, `(?m)^.*,[0-7]\.\d\d\n`, "")
	months := replace(seriesFile(2, 4, stepping(1, 0, 0, "2006-01")), "date", "month")
	guests := replace(replace(payments, `,c1\d,`, ",,"), `,c(\d+),`, ",10$1.0,")
	for name, c := range map[string]struct {
		file, nodesBy string
		flags         DraftFlags
		want, not     string // parts of the schema, the notes or the error; "|" separates those wanted
	}{
		"a node for each store": {file: sales, nodesBy: "store", not: "sku1",
			want: "{by: [item], horizon: 1d, step: 1d, totals: true}|name: store, kind: category, categories: [s0, s1, s2], key: true"},
		"one node":        {file: sales, want: "by: [item+store]", not: "s1"},
		"grouped nodes":   {file: seriesFile(101, 2, daily), nodesBy: "store", want: "by: [store+item]"},
		"one series each": {file: seriesFile(3, 1, daily), nodesBy: "store", want: "by: [node]"},
		"hours": {file: seriesFile(1, 1, stepping(0, 0, 1, time.RFC3339)),
			flags: DraftFlags{Horizon: "12"}, want: "horizon: 12h, step: 1h|time, key"},
		"local days": {file: seriesFile(1, 4, stepping(0, 1, 0, time.RFC3339)), want: "step: 1d"},
		"weeks": {file: seriesFile(1, 4, stepping(0, 7, 0, "20060102")),
			flags: DraftFlags{Horizon: "14d"}, want: "horizon: 14d, step: 7d"},
		"months": {file: seriesFile(1, 4, stepping(1, 0, 0, time.DateOnly)),
			flags: DraftFlags{Horizon: "3"}, want: "horizon: 90d, step: 30d"},
		"none": {file: sales, flags: DraftFlags{History: []string{"none"}}, want: "sku1", not: "history"},
		"chosen": {file: sales, flags: DraftFlags{History: []string{"Store+item", "node"}},
			want: "by: [store+item, node]"},
		"absent zeros": {file: gaps, nodesBy: "store", want: "count as 0"},
		"a delay": {file: gaps, nodesBy: "store",
			flags: DraftFlags{LabelDelay: "2d", Keep: []string{"discount"}},
			want:  "number: discount|noise  # it varies", not: "totals: true"},
		"a delay and absent zeros": {file: replace(gaps, `(?m),8\.\d\d$`, ",1"), nodesBy: "store",
			flags: DraftFlags{LabelDelay: "2d"}, want: "back is never 0"},
		"a delay and a coarse entity": {file: sales, want: "by: [item+store, store]",
			flags: DraftFlags{LabelDelay: "2d", History: []string{"store"}}},
		"gaps and zeros": {file: gaps + "2020-05-08,s0,sku0,1,1,0\n", want: "step: 1d"},
		"closed days": {file: replace(sales, `.*[147],s[01],.*\n`, ""), nodesBy: "store",
			want: "step: 1d"},
		"bare months": {file: months, want: "step: 30d"},
		"cohorts":     {file: replace(months, "month", "cohort"), not: "kind: time", want: "cohort"},
		"named cohorts": {file: replace(months, "month", "cohort"), flags: DraftFlags{Time: "cohort"},
			want: "step: 30d"},
		"months of events": {file: replace(payments, `-\d\d,`, ","), want: "2020-04", not: "kind: time"},
		"ISO weeks": {file: seriesFile(1, 1, func(n int) string { return fmt.Sprintf("2020-W%d", n+1) }),
			flags: DraftFlags{Horizon: "2w"}, want: "horizon: 14d, step: 7d"},
		"weeks as numbers": {want: "step: 7d",
			file: replace(seriesFile(1, 4, stepping(0, 7, 0, "20060102")), "date", "week")},
		"the series second": {file: sales, nodesBy: "store",
			flags: DraftFlags{History: []string{"store", "item"}}, want: "by: [item, store]"},
		"the series omitted": {file: sales, flags: DraftFlags{History: []string{"store", "item"}},
			want: `pass --history "item+store,store,item"`},
		"a long horizon": {file: sales, flags: DraftFlags{Horizon: "21"}, want: "span only 40"},
		"guests":         {file: guests, want: "erasures do not search"},
		"guests with history": {file: guests, flags: DraftFlags{LabelDelay: "7d"},
			want: "erasures do not search|foldIds: true"},
		"half a step": {file: sales, flags: DraftFlags{Horizon: "36h"}, want: "series' step of 1d"},
		"unknown":     {file: sales, flags: DraftFlags{History: []string{"itme"}}, want: "has no column"},
		"the label":   {file: sales, flags: DraftFlags{History: []string{"back"}}, want: "cannot be an"},
		"events": {file: payments, flags: DraftFlags{LabelDelay: "7d"}, not: "T1",
			want: "{by: [customer_id, terminal, courier_id], number: amount}"},
		"a late entity": {file: paymentsFile(40), flags: DraftFlags{LabelDelay: "7d"},
			want: "by: [customer_id, terminal]|courier_id  # known only afterwards"},
		"no owner": {file: payments, want: "by: [terminal]",
			flags: DraftFlags{LabelDelay: "7d", Owner: "none", Ignore: []string{"courier_id"}}},
		"no delay": {file: payments, want: "such as --label-delay 30d", not: "history:"},
		"a long delay": {file: payments, flags: DraftFlags{LabelDelay: "30d"},
			want: "less than 3 label delays", not: "history:"},
		"events with a horizon": {file: payments, flags: DraftFlags{Horizon: "7"},
			want: "--horizon requires time series"},
		"entities without a delay": {file: payments, flags: DraftFlags{History: []string{"terminal"}},
			want: "--history requires --label-delay"},
	} {
		d, err := draftChainFrom(t, SchemaSource{Flags: &Flags{}, DraftFlags: c.flags,
			Draft:  infer.DraftOptions{NodesBy: c.nodesBy, Assume: true},
			Review: SchemaSource.CheckLeakage}, "", c.file)
		got := fmt.Sprint(err)
		if err == nil {
			got = string(d.Text) + d.warned
		}
		for want := range strings.SplitSeq(c.want, "|") {
			if !strings.Contains(got, want) || c.not != "" && strings.Contains(got, c.not) {
				t.Errorf("%s: want %q and not %q in\n%s", name, want, c.not, got)
			}
		}
	}
}
