package historycache

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestTotalsFollowTheLines(t *testing.T) {
	s := &schemas.Schema{Name: "lines", Unit: "line", Label: "n", Grow: true,
		LogPredictions: true,
		History:        &schemas.History{By: []string{"item"}, Horizon: "2d", Step: "1d", Totals: true},
		Columns: []schemas.Column{{Name: "at", Kind: schemas.Time}, {Name: "customer", Owner: true},
			{Name: "item", Entity: true}, {Name: "n", Kind: schemas.Numeric, Max: 50}}}
	s.Complete()
	tables := storetest.Tables(t, t.TempDir())
	table := tables.Main()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var l *Lookup
	file := func(lines ...string) string {
		return "at,customer,item,n\n2024-01-" + strings.Join(lines, "\n2024-01-")
	}
	add := func(lines ...string) { storetest.ImportAs(t, table, store.Source{}, file(lines...)) }
	want := func(after, want string) uint64 {
		t.Helper()
		sums, err := l.Totals()
		must(nil, err)
		tea, got := sums.Active(sums.End() - 1)[0], []float64{}
		for step := sums.End() - 5; step < sums.End(); step++ {
			got = append(got, sums.Total(tea, step))
		}
		if fmt.Sprint(got) != want || tea.Names[0] != "tea" {
			t.Errorf("after %s: %v sold %v, want %s", after, tea.Names, got, want)
		}
		return sums.Version
	}
	old, err := schemas.ParseSchema([]byte(strings.NewReplacer(`,"totals":true`, "", `,"keep":true`, "",
		`,"logPredictions":true`, "").Replace(string(s.Encode()))))
	must(nil, err)
	must(nil, table.SetSchema(old))
	add("01 09:00,ann,tea,1", "01 18:00,,tea,2", "02 18:00,bob,tea,4")
	must(nil, table.SetSchema(s))
	l = new(Cache).Lookup(table, s.WithoutKeys())
	add("01 09:00,ann,tea,1", "01 18:00,,tea,2", "02 18:00,bob,tea,4")
	want("an upgrade and a repeated import", "[NaN NaN NaN 3 4]")
	add("02 18:00,bob,tea,4", "04 18:00,cy,tea,1")
	add("02 18:00,bob,tea,4", "04 18:00,cy,tea,1", "05 18:00,cy,tea,2")
	want("overlapping exports", "[3 4 0 1 2]")
	add("02 10:00,dan,tea,3", "02 18:00,bob,tea,4")
	want("a late line", "[3 7 0 1 2]")
	corrected := strings.NewReader(file("02 10:00,dan,tea,5", "02 18:00,bob,tea,4"))
	must(table.Import(t.Context(), corrected, store.Source{Name: "fix.csv", Replace: true}))
	want("a correction", "[3 9 0 1 2]")
	returned := file("02 10:00,dan,tea,5", "02 11:00,dan,tea,-1", "02 18:00,bob,tea,4")
	must(table.Import(t.Context(), strings.NewReader(returned), store.Source{Replace: true}))
	before := want("a return", "[3 8 0 1 2]")
	must(table.Append(t.Context(), strings.NewReader(file("06 09:00,eve,tea,1")), store.Source{}, ""))
	if want("a line of an unfinished day", "[3 8 0 1 2]") != before {
		t.Error("that line made the node sum all lines again")
	}
	ann, err := tables.FindOwner(t.Context(), "ann", false)
	must(nil, err)
	withAnn, _ := l.Totals()
	must(nil, tables.Erase(t.Context(), ann))
	if withoutAnn, _ := l.Totals(); withoutAnn.mixes == withAnn.mixes {
		t.Error("the mixes outlived an erasure")
	}
	want("an erasure", "[2 8 0 1 2]")
	must(table.Delete(table.List()[1].ID))
	want("deleting an import that a later one repeats", "[2 8 0 1 2]")
	must(table.Delete(table.List()[1].ID))
	want("deleting the later one", "[NaN NaN NaN 2 8]")
}

func TestAModelReadsNoHistoryOnAnotherScale(t *testing.T) {
	schema := func(percent bool) *schemas.Schema {
		s := &schemas.Schema{Name: "lines", Unit: "line", Label: "n", Grow: true,
			History: &schemas.History{By: []string{"item"}, Horizon: "2d", Step: "1d", Totals: true,
				Plans: []string{"discount"}},
			Columns: []schemas.Column{{Name: "at", Kind: schemas.Time}, {Name: "item", Entity: true},
				{Name: "discount", Kind: schemas.Numeric, Max: 50, Percent: percent},
				{Name: "n", Kind: schemas.Numeric, Max: 50}}}
		s.Complete()
		return s
	}
	table := storetest.Tables(t, t.TempDir()).Main()
	if err := table.SetSchema(schema(true)); err != nil {
		t.Fatal(err)
	}
	for percent, want := range map[bool]error{true: nil, false: ErrOtherScale} {
		_, err := new(Cache).Lookup(table, schema(percent).WithoutKeys()).Totals()
		if !errors.Is(err, want) {
			t.Errorf("percent %v: %v, want %v", percent, err, want)
		}
	}
}

// A table gains a cancelled column, as in the upgrade of an existing forecast.
func TestTotalsCountCancelledLinesWhileTheJobIgnoresTheirColumn(t *testing.T) {
	lines := func(ignore []string, more ...schemas.Column) *schemas.Schema {
		s := &schemas.Schema{Name: "lines", Unit: "line", Label: "n", Grow: true, Ignore: ignore,
			History: &schemas.History{By: []string{"item"}, Horizon: "2d", Step: "1d", Totals: true},
			Columns: append([]schemas.Column{{Name: "at", Kind: schemas.Time},
				{Name: "item", Entity: true}, {Name: "n", Kind: schemas.Numeric, Max: 50}}, more...)}
		s.Complete()
		return s
	}
	const file = "at,item,n,status\n2024-01-01 18:00,tea,1,paid\n2024-01-01 19:00,tea,2,void\n" +
		"2024-01-02 19:00,tea,4,paid\n"
	old := lines([]string{"status"})
	upgraded := lines(nil, schemas.Column{Name: "status", OneOf: []string{"void"}, Cancelled: true,
		Aliases: []string{"state"}})
	table := storetest.Tables(t, t.TempDir()).Main()
	for _, s := range []*schemas.Schema{old, upgraded} {
		if err := table.SetSchema(s); err != nil {
			t.Fatal(err)
		}
		storetest.ImportAs(t, table, store.Source{}, file)
	}
	cache := new(Cache)
	for name, c := range map[string]struct {
		job  *schemas.Schema
		want float64
	}{
		"ignores the column": {old, 3},
		"ignores its alias":  {lines([]string{"state"}), 3},
		"has the column":     {upgraded, 1},
		"does not know it":   {lines(nil), 1},
	} {
		job := c.job.WithoutKeys()
		if why := store.Misfit(table.Schema(), job); why != "" {
			t.Errorf("a job that %s does not fit: %s", name, why)
		}
		sums, err := cache.Lookup(table, job).Totals()
		if err != nil {
			t.Fatal(err)
		}
		if got := sums.Total(sums.Active(sums.End() - 1)[0], sums.End()-2); got != c.want {
			t.Errorf("a job that %s: total %v, want %v", name, got, c.want)
		}
	}
}
