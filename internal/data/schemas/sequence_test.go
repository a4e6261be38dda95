package schemas

import (
	"strings"
	"testing"
)

// TestGatherIsBounded checks that a file that needs too much memory is rejected.
func TestGatherIsBounded(t *testing.T) {
	g := NewGathering(purchases())
	g.values = maxGathered - 10
	if err := g.Add(4, make(Row, 10)); err != nil {
		t.Error(err)
	}
	if err := g.Add(5, make(Row, 10)); err == nil || !strings.Contains(err.Error(), "line 5: ") ||
		!strings.Contains(err.Error(), "split the file") {
		t.Error(err)
	}
}
