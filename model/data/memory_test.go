package data

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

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
	s := &Schema{Name: "wide", Unit: "row", Label: "y", Columns: []Column{{Name: "y", Kind: Boolean}}}
	for _, name := range words[:60] {
		s.Columns = append(s.Columns, Column{Name: "c" + name, Kind: Category, Categories: words})
	}
	if err := CheckMemory(s, 1000); err != nil {
		t.Error(err)
	}
	err := CheckMemory(s, 2e9)
	if err == nil || !strings.Contains(err.Error(), "need 480000.0 GB") ||
		!strings.Contains(err.Error(), "column c0 has 1000 features: give columns") {
		t.Error(err)
	}
}
