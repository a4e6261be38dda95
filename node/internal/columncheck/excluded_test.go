package columncheck

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// The job lists only the first city. Each case has 1,000 rows.
func TestRareValuesOfAnOpenColumnAreNoGap(t *testing.T) {
	const text = `{"name":"sales","unit":"order","label":"y","columns":[
		{"name":"city","kind":"category","categories":["c0"%s],"open":%v},
		{"name":"y","kind":"boolean"}]}`
	var cities strings.Builder
	for i := range 200 {
		fmt.Fprintf(&cities, `,"c%d"`, i+1)
	}
	for name, c := range map[string]struct {
		open          bool
		rare, newCity int // rows of cities with four rows each, and rows of one other city
		want          int64
	}{
		"rare values":          {true, 280, 0, 0},
		"a new frequent value": {true, 280, 30, 30},
		"mostly rare values":   {true, 600, 0, 600},
		"a closed column":      {false, 280, 0, 280},
	} {
		rows := "city,y\n" + strings.Repeat("c0,0\n", 1000-c.rare-c.newCity) +
			strings.Repeat("c200,1\n", c.newCity)
		for i := range c.rare {
			rows += fmt.Sprintf("c%d,1\n", 1+i/4)
		}
		job := nodetest.ParseSchema(t, fmt.Sprintf(text, "", c.open))
		tables := storetest.Tables(t, t.TempDir())
		table := fedtest.Must(tables.SetSchema("",
			nodetest.ParseSchema(t, fmt.Sprintf(text, &cities, c.open))))
		storetest.Import(t, table, store.Train, rows)
		snapshot := table.Snapshot()
		counts, err := CountExcluded(snapshot, job)
		snapshot.Close()
		if err != nil || counts.Columns[0].LeftOutValues != c.want {
			t.Errorf("%s: the review has %+v, %v", name, counts, err)
		}
		w := Open(t.TempDir(), fedtest.Box(t, t.TempDir()), tables, nil, slog.New(slog.DiscardHandler))
		w.Follow(t.Context(), Job{Name: "daily", Schema: job}, nil)
		var lines []string
		for _, f := range w.Findings(t.Context()) {
			for _, line := range f.Lines() {
				lines = append(lines, line.String())
			}
		}
		if (len(lines) > 0) != (c.want > 0) {
			t.Errorf("%s: node status has %q", name, lines)
		}
	}
}

// Without a mismatch, counting needs no scan of the table.
func TestHistoryColumnsAreNoMismatch(t *testing.T) {
	table := &schemas.Schema{Name: "payments", Unit: "row", Label: "fraud", LabelDelay: "7d",
		History: &schemas.History{By: []string{"customer"}},
		Columns: []schemas.Column{{Name: "at", Kind: schemas.Time}, {Name: "customer", Owner: true},
			{Name: "fraud", Kind: schemas.Boolean}}}
	table.Complete()
	job := schemas.WithHistoryColumns(table)
	if len(job.Columns) == len(table.Columns) {
		t.Fatal("the job has no history columns")
	}
	if got := newExclusionCounter(table, job).mismatches; len(got) > 0 {
		t.Errorf("%d mismatches", len(got))
	}
}
