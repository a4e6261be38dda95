package query

import (
	"errors"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/browsing"
)

func TestQueriesReadNoSessionsOrTerms(t *testing.T) {
	table := must(browsing.Schema(40))
	for _, name := range []string{"session", "term"} {
		for _, q := range []*Question{{Parts: []Part{{By: []string{name}}}},
			{Parts: []Part{{Measures: []Measure{{Column: name}}}}},
			{Parts: []Part{{}}, Where: []Filter{{name, []string{"socks"}}}}} {
			_, err := Parse(q.Encode(), table)
			if _, refused := errors.AsType[*ColumnError](err); !refused {
				t.Errorf("%s: %v", q.Encode(), err)
			}
		}
	}
	for _, part := range Describe(table) {
		if part.Measures != nil || slices.Contains(part.By, "session") ||
			slices.Contains(part.By, "term") {
			t.Errorf("the description reads %+v", part)
		}
	}
}

func TestCellsOfGuestsNeedTenSessions(t *testing.T) {
	table := orders(schemas.Column{Name: "session", Kind: schemas.Key, Session: true})
	for sessions, want := range map[int]int64{9: 0, 10: 30} {
		var rows []schemas.Row
		for i := range 30 {
			rows = append(rows, schemas.Row{0, 0, 1, 0, float64(i % sessions), 1})
		}
		p := must(Parse((&Question{Parts: []Part{{}}}).Encode(), orders()))
		if got := vector(p, table, rows)[offsetCount]; got != want {
			t.Errorf("%d sessions: got a count of %d, want %d", sessions, got, want)
		}
	}
}
