package unavailable

import (
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestCacheLooksNamesUpOnce(t *testing.T) {
	catalogue := schemas.NewCatalogue(&schemas.Column{Kind: schemas.ID, Min: 1, Max: 9})
	var c Cache
	list := &List{[]string{"10", "3", "tea"}}
	first, second := append(c.IDs(list, catalogue), 4), append(c.IDs(list, catalogue), 5)
	if !slices.Equal(first, []int32{3, 4}) || !slices.Equal(second, []int32{3, 5}) {
		t.Errorf("two requests got %v and %v", first, second)
	}
	if n := testing.AllocsPerRun(3, func() { c.IDs(list, catalogue) }); n > 0 {
		t.Errorf("a cached list takes %v allocations", n)
	}
}
