package tryout

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/merge"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
)

// draftOfShops drafts a schema for two shops. `row` returns a row's time and its input x.
func draftOfShops(t *testing.T, rows int, row func(shop, i int) (time.Time, int)) *schemas.Schema {
	text, rng := []byte("shop,at,x,km,sales\n"), rand.New(rand.NewPCG(1, 2))
	for n := range 2 * rows {
		at, x := row(n%2, n/2)
		text = fmt.Appendf(text, "s%d,%s,%d.5,%.2f,%.2f\n", n%2, at.Format(time.DateTime), x,
			9*rng.Float64(), 50*rng.Float64())
	}
	d, err := infer.FromFiles("", []infer.File{{Name: "a.csv", Reader: bytes.NewReader(text)}},
		infer.JointOptions{DraftOptions: infer.DraftOptions{Label: "sales", NodesBy: "shop"}})
	if err != nil {
		t.Fatal(err)
	}
	return d.Schema
}

func TestWhichDraftsSplitByPeriod(t *testing.T) {
	start, rng := time.Date(2015, 1, 1, 0, 0, 0, 0, time.UTC), rand.New(rand.NewPCG(3, 4))
	events := func(days, perDay int, x func(shop, day int) int) *schemas.Schema {
		return draftOfShops(t, days*perDay, func(shop, i int) (time.Time, int) {
			at := start.AddDate(0, 0, i/perDay).Add(time.Duration(rng.IntN(86400)) * time.Second)
			return at, x(shop, i/perDay)
		})
	}
	steps := func(n, months, hours int) *schemas.Schema {
		return draftOfShops(t, n, func(_, i int) (time.Time, int) {
			return start.AddDate(0, i*months, 0).Add(time.Duration(i*hours) * time.Hour), rng.IntN(30)
		})
	}
	weather := func(shop, day int) int { return (day*day + 11*shop) % 53 }
	daily, short := events(60, 4, weather), events(30, 4, weather)
	merged, _, err := merge.Drafts([]merge.Source{{Name: "a", Schema: short},
		{Name: "b", Schema: daily}}, merge.Options{Name: "m"})
	if err != nil {
		t.Fatal(err)
	}
	invited, err := tablespec.Of(daily).Table(daily.WithoutKeys())
	if err != nil {
		t.Fatal(err)
	}
	joined, _ := short.Join(daily)
	for want, all := range map[string]map[string]*schemas.Schema{
		"1d": {"weather": daily, "merged": merged, "invited": invited, "joined": joined,
			"daily": steps(60, 0, 24), "twice a day": steps(120, 0, 12)},
		"7d":  {"weekly": steps(60, 0, 7*24)},
		"30d": {"monthly": steps(60, 1, 0)},
		"": {"short": short, "short series": steps(200, 0, 1), "one row a day": events(60, 1, weather),
			"noise":        events(60, 4, func(int, int) int { return rng.IntN(30) }),
			"holiday":      events(60, 4, func(shop, day int) int { return weather(shop, day) % 2 }),
			"day of month": events(60, 4, func(_, day int) int { return start.AddDate(0, 0, day).Day() })},
	} {
		for name, s := range all {
			if s.SplitBy != want {
				t.Errorf("%s: splitBy is %q, want %q", name, s.SplitBy, want)
			}
		}
	}
}

// 1 March 2020 is day 18325 of the periods, so validation days are the 1st, 6th, 11th and so on.
func TestTryAndTrainValidateOnEveryFifthDay(t *testing.T) {
	s := &schemas.Schema{Label: "y", SplitBy: "1d", Columns: []schemas.Column{
		{Name: "at", Kind: schemas.Time}, {Name: "y", Kind: schemas.Numeric, Max: 99}}}
	for seed := range uint64(2) {
		var records []*record
		var rows []schemas.Row
		for i := range 100 {
			at := float64(time.Date(2020, 3, 1, 6*i, 0, 0, 0, time.UTC).Unix())
			rows = append(rows, schemas.Row{at, float64(i / 4)})
			records = append(records, &record{row: rows[i], time: at})
		}
		markGroups(s, records)
		var f fleet
		f.splitRows(s, []shard{{records: records}}, rand.New(rand.NewPCG(seed, 0)))
		central := datasets.Split(s, rows, seed)
		for want, held := range map[int][]schemas.Row{16: f.data.ValidationRows,
			8: central.Validation, 12: central.Held} {
			onFifthDays := 0
			for _, row := range held {
				if int(row[1])%5 == 0 {
					onFifthDays++
				}
			}
			if len(held) != want || onFifthDays != want || f.testSplit.ValidationBy != "1d" {
				t.Errorf("want %d rows of fifth days, got %v", want, held)
			}
		}
		if len(validationPeriods(s, []shard{{records: records[:4]}}, nil)) > 0 ||
			len(datasets.Split(s, rows[4:14], seed).Train) != 7 {
			t.Error("too few days are not split by row")
		}
	}
}
