package inference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

func TestServingFollowsARenumberingOfItems(t *testing.T) {
	s := newBasketShop(t)
	table := s.deps.Tables.Main()
	var crawled strings.Builder
	for i := range 1100 {
		fmt.Fprintf(&crawled, "%d,crawler,2026-03-11 10:00,p%d,1\n", 1000+i, i)
	}
	s.load(crawled.String())
	s.send("5000,ann,2026-03-12 10:00,vase,1\n")
	crawler, err := s.deps.Tables.FindOwner(t.Context(), "crawler", false)
	s.must(err)
	s.must(s.deps.Tables.Erase(t.Context(), crawler))
	s.wantKnown("ann", true)

	_, err = s.deps.Tables.Expire(t.Context(), store.Sweep{Destroy: true})
	s.must(err)
	s.send("5001,ann,2026-03-13 10:00,bowl,1\n5002,bob,2026-03-13 10:00,vase,1\n")
	items := schemas.WithoutPlaceholders(table.Schema().LabelColumn().Categories)
	if n := len(table.Schema().LabelColumn().Categories); n != 63 {
		t.Fatalf("the table lists %d items, ending in %q", n, items[60:])
	}
	s.wantAsLoaded("ann", "bob", "c2")
	if got := s.offer("customer=bob", "").items; !slices.Contains(got, "vase") {
		t.Errorf("the buyer of a vase is offered %v", got)
	}
}
