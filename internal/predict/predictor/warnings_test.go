package predictor

import (
	"strings"
	"testing"
)

// The warnings stay bounded even for a schema with many columns.
func TestWarningsAreBounded(t *testing.T) {
	var odd Warnings
	for i := range maxWarnings + 2 {
		odd.Add(strings.Repeat("x", i+1), 0, "it is new", "taken as missing")
	}
	if lines := strings.Split(odd.String(), "\n"); len(lines) != maxWarnings+1 ||
		lines[maxWarnings] != "2 more inputs have unknown values" {
		t.Errorf("%d lines, the last is %q", len(lines), lines[len(lines)-1])
	}
}
