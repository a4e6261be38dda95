package infer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestDraftListsTheMostFrequentItems(t *testing.T) {
	const items = schemas.MaxNames + 10
	var text strings.Builder
	text.WriteString("time,session_id,event_type,product_id\n")
	rows := 0
	view := func(session int, item string) {
		rows++
		fmt.Fprintf(&text, "%d,s%d,view,%s\n", 1_770_000_000+rows, session, item)
	}
	for i := range items {
		view(i/4, fmt.Sprint("p", i))
		view(i/4, "usual")
	}
	for session := range 3 {
		view(session, "late")
		view(0, "private")
	}
	draft := func(choices Choices) *Draft {
		d, err := partyDraft(text.String(), "", choices)
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Schema.WithoutKeys().Validate(); err != nil {
			t.Fatal(err)
		}
		if n := len(WithAllLabels(d).LabelColumn().Categories); n != items+3 {
			t.Errorf("a trial has %d items", n)
		}
		return d
	}
	listed := draft(Choices{}).Schema.LabelColumn().Categories
	if !slices.Equal(listed, []string{"late", "usual"}) {
		t.Errorf("the draft lists %d items", len(listed))
	}
	listed = draft(Choices{PublicValues: []string{"product_id"}}).Schema.LabelColumn().Categories
	if len(listed) != schemas.MaxNames || listed[0] != "late" || listed[len(listed)-1] != "usual" {
		t.Errorf("the draft lists %d public items", len(listed))
	}
}

func TestItemCountsStayBounded(t *testing.T) {
	const limit = countedPerListed * schemas.MaxNames
	c := newItemCounts(map[string]int{"z": 2})
	for i := range limit + 10 {
		c.add(fmt.Sprint(i))
	}
	if len(c.rows) > limit || c.rows["z"] != 2 {
		t.Errorf("%d items are counted, and the frequent one %d times", len(c.rows), c.rows["z"])
	}
}
