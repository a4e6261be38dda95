package infer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

// A customer counts once, even for what they viewed before they signed in, and so does the session
// of a guest.
func TestEventLogsCountVisitors(t *testing.T) {
	text := "at,session_id,user_id,event,sku\n"
	add := func(session, user, kind, item string) {
		text += fmt.Sprintf("2026-03-01 10:00:00,%s,%s,%s,%s\n", session, user, kind, item)
	}
	for i := range 20 {
		text += fmt.Sprintf("2026-03-02 10:%02d:00,g%[1]d,,view,guests\n", i)
		add("g0", "", "zoom", "oneGuest")
		add(fmt.Sprint("a", i), "", "share", "unsigned")
	}
	for i := range 20 {
		add(fmt.Sprint("a", i), "anna", "view", "oneCustomer")
	}
	for _, visitor := range [][2]string{{"a0", "anna"}, {"g1", ""}, {"g2", ""}} {
		add(visitor[0], visitor[1], "cart", "mixed")
	}
	add("g1", "", "buy", "guests")
	d, err := partyDraft(text, "", Choices{})
	if err != nil {
		t.Fatal(err)
	}
	check := func(what string, s *schemas.Schema, items, kinds string) {
		got := fmt.Sprint(slices.Sorted(slices.Values(s.LabelColumn().Categories)),
			slices.Sorted(slices.Values(schemas.EventColumn(s).Categories)))
		if got != items+" "+kinds {
			t.Errorf("%s lists %s", what, got)
		}
	}
	check("the draft", d.Schema, "[guests mixed]", "[buy cart view]")

	all, err := partyDraft(text, "", Choices{PublicValues: []string{"sku", "event"}})
	if err != nil {
		t.Fatal(err)
	}
	table := all.Schema
	set := *table
	set.Columns = slices.Clone(table.Columns)
	set.LabelColumn().Categories, schemas.EventColumn(&set).Categories = nil, nil
	shared, err := ToShare(table, &set, func(each func(schemas.Row)) error {
		_, err := readers.FormatCSV.Read(strings.NewReader(text), "a.csv", table,
			readers.StreamBaskets(readers.CSV{}), func(_ int, row schemas.Row) error {
				each(row)
				return nil
			})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	check("the table", shared, "[guests mixed]", "[buy cart view]")
}
