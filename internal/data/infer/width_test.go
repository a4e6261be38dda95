package infer_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestDraftMergesFullWidthSpellings(t *testing.T) {
	text := datatest.MakeCSV("tier,bought", 200, func(i int, r *rand.Rand) []any {
		return []any{[]string{"ＶＩＰ", "VIP", "basic", "会员（金）"}[i%4], r.IntN(2) == 0}
	})
	s := datatest.DraftOf(t, text, readers.CSV{}).Schema
	got := slices.Sorted(slices.Values(s.Columns[schemas.ColumnIndex(s, "tier")].Categories))
	if !s.FoldWidth || !slices.Equal(got, []string{"VIP", "basic", "会员（金）"}) {
		t.Errorf("got %s", s.Encode())
	}
}
