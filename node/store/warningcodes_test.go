package store

import (
	"slices"
	"testing"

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
			"a.csv:2: column price: net: its numbers are about 100 times larger than in others",
			"a.csv:2: column weight: its numbers are about 30 times smaller than in earlier rows"}},
	} {
		texts, codes, matched := splitWarnings(&engine.ImportRecord{ValidationResult: r}, numbers,
			func(w reasons.Warning) bool { return w == price })
		if !slices.Equal(texts, r.Warnings[1:]) || !slices.Equal(codes, []reasons.Warning{weight}) ||
			!slices.Equal(matched, []reasons.Warning{price}) {
			t.Errorf("%s: %q and %v remain, %v matched", name, texts, codes, matched)
		}
	}
}
