package historycache

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func TestTotalsFollowTheDaysOfCombinedFiles(t *testing.T) {
	s := &schemas.Schema{Name: "lines", Unit: "line", Label: "n", Grow: true,
		Ignore:  []string{"shop"},
		History: &schemas.History{By: []string{"item"}, Horizon: "2d", Step: "1d", Totals: true},
		Columns: []schemas.Column{{Name: "at", Kind: schemas.Time}, {Name: "order", Group: true},
			{Name: "item", Entity: true}, {Name: "n", Kind: schemas.Numeric, Max: 50}}}
	s.Complete()
	table := storetest.Tables(t, t.TempDir()).Main()
	if err := table.SetSchema(s); err != nil {
		t.Fatal(err)
	}
	l := new(Cache).Lookup(table, s.WithoutKeys())
	add := func(lines ...string) (id string) {
		t.Helper()
		text := "at,shop,order,item,n\n2024-01-" + strings.Join(lines, "\n2024-01-")
		done, err := table.Import(t.Context(), strings.NewReader(text),
			store.Source{Name: "all.csv",
				Exports: records.Complete,
				CSV: readers.CSV{Filter: &readers.Filter{Column: "shop",
					Values: []string{"kiosk"}}}})
		if err != nil {
			t.Fatal(err)
		}
		return done.Import.ID
	}
	want := func(after, want string) {
		t.Helper()
		sums, err := l.Totals()
		if err != nil {
			t.Fatal(err)
		}
		tea := sums.Active(sums.End() - 1)[0]
		var got []float64
		for step := sums.End() - 5; step < sums.End(); step++ {
			got = append(got, sums.Total(tea, step))
		}
		if got := fmt.Sprint(got, " ", sums.Date(sums.End())); got != want {
			t.Errorf("after %s: got %s, want %s", after, got, want)
		}
	}
	add("01 18:00,busy,1,tea,1", "01 09:00,kiosk,2,tea,1", "02 18:00,busy,3,tea,1",
		"01 10:00,kiosk,11,tea,0", "02 09:00,kiosk,4,tea,2", "03 18:00,busy,5,tea,1")
	want("a quiet day", "[NaN NaN 1 2 0] 2024-01-04")
	add("02 09:00,kiosk,4,tea,2", "04 18:00,busy,6,tea,1")
	want("a file that repeats a line", "[NaN 1 2 0 0] 2024-01-05")
	add("05 18:00,busy,7,tea,1")
	want("a file without the shop", "[1 2 0 0 0] 2024-01-06")
	add("01 18:00,busy,1,tea,1", "01 09:00,kiosk,2,tea,1", "01 10:00,kiosk,11,tea,0",
		"05 18:00,busy,7,tea,1")
	want("a file that removes a line", "[1 0 0 0 0] 2024-01-06")
	add("06 12:00,busy,8,tea,1")
	want("an export at noon", "[1 0 0 0 0] 2024-01-06")
	add("06 18:00,kiosk,9,tea,", "06 18:00,busy,10,tea,")
	want("lines without a quantity", "[1 0 0 0 0] 2024-01-06")
	id := add("06 12:00,busy,8,tea,1", "06 18:00,busy,10,tea,1")
	want("the whole day", "[0 0 0 0 0] 2024-01-07")
	if _, err := table.Delete(id); err != nil {
		t.Fatal(err)
	}
	want("deleting that import", "[1 0 0 0 0] 2024-01-06")
}
