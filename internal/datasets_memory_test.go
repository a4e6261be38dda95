package internal_test

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

func TestRowsThatCannotFitAreRefused(t *testing.T) {
	if runtime.GOOS != "linux" {
		tier.Unsupported(t, "the limits are known on Linux only")
	}
	var words []string
	for i := range 1000 {
		words = append(words, strconv.Itoa(i))
	}
	s := &schemas.Schema{Name: "wide", Unit: "row", Label: "y",
		Columns: []schemas.Column{{Name: "y", Kind: schemas.Boolean}}}
	for _, name := range words[:60] {
		s.Columns = append(s.Columns, schemas.Column{Name: "c" + name, Kind: schemas.Category,
			Categories: words})
	}
	if err := datasets.CheckMemory(s, 1000); err != nil {
		t.Error(err)
	}
	err := datasets.CheckMemory(s, 2e9)
	if err == nil || !strings.Contains(err.Error(), "need 480000.0 GB") ||
		!strings.Contains(err.Error(), "column c0 has 1000 features: use kind: id for columns") {
		t.Error(err)
	}
}
