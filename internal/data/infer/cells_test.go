package infer_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestErrorCellsAreMissingAndCounted(t *testing.T) {
	text := datatest.MakeCSV("ratio,colour,bought", 200, func(i int, r *rand.Rand) []any {
		if i%5 == 0 {
			return []any{"#DIV/0!", "#N/A", r.IntN(2) == 0}
		}
		return []any{r.Float64(), []string{"red", "blue"}[r.IntN(2)], r.IntN(2) == 0}
	})
	d := datatest.DraftFor(t, text, infer.DraftOptions{Label: "bought"})
	if datatest.Drafted(d, "ratio").Kind != schemas.Numeric ||
		!slices.Equal(datatest.Drafted(d, "colour").Categories, []string{"blue", "red"}) {
		t.Fatalf("got %s", d.Schema.Encode())
	}
	var first string
	skipped, err := readers.Format("").Read(strings.NewReader(text), "f", d.Schema, d.How,
		func(line int, row schemas.Row) error {
			if line == 2 {
				first = fmt.Sprint(row[:2])
			}
			return nil
		})
	want := []string{"column ratio: read 40 error cells such as #DIV/0! as missing",
		"column colour: read 40 error cells such as #N/A as missing"}
	if err != nil || first != "[NaN NaN]" || !slices.Equal(skipped.Notes, want) ||
		!slices.Equal(d.Skipped.Notes, want) {
		t.Errorf("got %s, notes %q and %q, %v", first, skipped.Notes, d.Skipped.Notes, err)
	}
}
