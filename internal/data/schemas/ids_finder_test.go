package schemas

import (
	"fmt"
	"slices"
	"testing"
)

func TestItemFinderIndexesLongHistories(t *testing.T) {
	label := &Column{Kind: ID, Min: 1, Max: 4,
		Categories: []string{"oat", "oat milk", "77", "cafe\u0301"}}
	f := itemFinder{label: label}
	find := func() (found []string) {
		names, _ := namesIn("oat milk oat 77.0 caf\u00e9 new", f.phrasesIn)
		for _, name := range names {
			found = append(found, fmt.Sprint(f.idOf(name)))
		}
		return found
	}
	scanned := find()
	if f.index != nil || len(scanned) != 5 {
		t.Fatalf("a short history: found %q, with the index %v", scanned, f.index)
	}
	for range scansPerIndex {
		find()
	}
	if indexed := find(); f.index == nil || !slices.Equal(indexed, scanned) {
		t.Errorf("the index %v finds %q, want %q", f.index, indexed, scanned)
	}
}
