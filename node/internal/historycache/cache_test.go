package historycache

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

const header = "id,at,customer,till,fraud\n"

func payments(t *testing.T) (*store.Tables, *schemas.Schema) {
	s := &schemas.Schema{Name: "payments", Unit: "row", Label: "fraud", LabelDelay: "7d",
		History: &schemas.History{By: []string{"till"}}, Ignore: []string{"till"},
		Columns: []schemas.Column{{Name: "id", Key: true}, {Name: "at", Kind: schemas.Time},
			{Name: "customer", Owner: true}, {Name: "fraud", Kind: schemas.Boolean}}}
	s.Complete()
	tables := storetest.Tables(t, t.TempDir())
	if err := tables.Main().SetSchema(s); err != nil {
		t.Fatal(err)
	}
	return tables, s.WithoutKeys()
}

// lookUp returns the features of till T0 on 1 March.
func lookUp(t *testing.T, l *Lookup) []float64 {
	t.Helper()
	rows, err := l.job.RowsFromInputs(1, func(yield func(string, []any) bool) {
		_ = yield("at", []any{"2024-03-01"}) && yield("till", []any{"T0"})
	})
	if err == nil {
		err = l.With(func(x *history.Index) { l.Fill(x, rows[0]) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return l.Features(rows[0])
}

func TestChangedRowsTakeEffect(t *testing.T) {
	tables, job := payments(t)
	table := tables.Main()
	l := new(Cache).Lookup(table, job)
	want := func(after string, rows, mean float64) {
		t.Helper()
		if f := lookUp(t, l); f[7] != rows || f[3] != mean {
			t.Errorf("after %s: %v rows with mean %v, want %v and %v", after, f[7], f[3], rows, mean)
		}
	}
	const recent = "9,2024-02-01,eve,T9,\n" // makes a file's January labels final
	storetest.Import(t, table, "", header+"1,2024-01-10,ann,T0,1\n2,2024-01-30,bob,T0,0\n"+
		"3,2024-01-31,cy,T0,\n")
	want("an export with a provisional and a missing label", 3, 1)
	storetest.Import(t, table, "", header+"4,2024-01-05,dan,T0,0\n"+recent)
	want("a late row", 4, 0.5)
	storetest.Import(t, table, "", header+"4,2024-01-05,dan,T0,1\n"+recent)
	want("a corrected label", 4, 1)
	storetest.Import(t, table, "", header+"4,2024-01-05,dan,T1,1\n"+recent)
	want("a corrected till", 3, 1)
	if _, err := table.Complete(t.Context(), time.Date(2024, 3, 1, 0, 0, 0, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	want("the owner confirmed the labels", 3, 0.5)
	ann, err := tables.FindOwner(t.Context(), "ann", false)
	if err == nil {
		err = tables.Erase(t.Context(), ann)
	}
	if err != nil {
		t.Fatal(err)
	}
	want("an erasure", 2, 0)
}

func TestFollowingEqualsLoading(t *testing.T) {
	tables, job := payments(t)
	table, rng := tables.Main(), rand.New(rand.NewPCG(1, 1))
	l := new(Cache).Lookup(table, job)
	for step := range 20 {
		file := header
		for _, id := range rng.Perm(4000)[:[]int{1200, 1, 30}[step%3]] {
			at := time.Date(2024, 1, 1, id/3, 0, 0, 0, time.UTC).Format(time.DateTime)
			file += fmt.Sprintf("%d,%s,c%d,T%d,%d\n", id, at, id%50, rng.IntN(2), rng.IntN(2))
		}
		if step%6 == 0 {
			storetest.ImportAs(t, table, store.Source{Exports: store.ExportsRows, Replace: true},
				file)
		} else if _, err := table.Append(t.Context(), strings.NewReader(file),
			store.Source{Name: "rows.csv"}, ""); err != nil {
			t.Fatal(err)
		}
		got, want := lookUp(t, l), lookUp(t, new(Cache).Lookup(table, job))
		if slices.Compare(got, want) != 0 || !(got[7] > 500) {
			t.Fatalf("step %d: got\n%v, want\n%v", step, got, want)
		}
	}
}
