package ingest

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/reasons"
	"choir.example/node/store/internal/engine"
)

func TestStoredWarningsAreFoundByCode(t *testing.T) {
	price := reasons.Warning{Code: reasons.NumbersLarger, Column: "price: net"}
	weight := reasons.Warning{Code: reasons.NumbersSmaller, Column: "weight"}
	numbers := map[string]int{"price": 0, "price: net": 1, "weight": 2}
	for name, r := range map[string]engine.ValidationResult{
		"reworded": {Warnings: []string{"one", "two"}, Codes: []reasons.Warning{price, weight}},
		"stored without codes": {Warnings: []string{
			"a.csv:2: column price: net: the numbers are about 100 times larger than in others",
			"a.csv:2: column weight: the numbers are about 30 times smaller than in earlier rows"}},
	} {
		texts, codes, matched := splitWarnings(&engine.ImportRecord{ValidationResult: r}, numbers,
			func(w reasons.Warning) bool { return w == price })
		if !slices.Equal(texts, r.Warnings[1:]) ||
			!slices.Equal(codes, []reasons.Warning{weight}) ||
			!slices.Equal(matched, []reasons.Warning{price}) {
			t.Errorf("%s: %q and %v remain, %v matched", name, texts, codes, matched)
		}
	}
}

// Batches are compared with earlier rows that are kept in memory. An erasure must clear those rows
// too.
func TestErasureClearsTheBatchHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := ordersTable(t)
		for n := range 3 {
			_, err := s.Append(t.Context(), strings.NewReader(ordersFrom(n+1, n+2)), Source{}, "")
			must(t, err)
		}
		m := &s.batchHistory
		if m.past == nil || len(m.recent["total"]) != 3 {
			t.Fatalf("the history has %v and %v", m.past, m.recent)
		}
		_, err := s.Delete(s.List()[0].ID)
		must(t, err)
		synctest.Wait()
		if m.past != nil || m.recent != nil {
			t.Error("erased values stay in memory")
		}
	})
}
