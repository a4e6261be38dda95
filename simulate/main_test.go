package simulate

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// Federations mostly wait for elections and rounds, so a few tests run at the same time. Tests that
// measure time or memory run before them, one at a time. After all tests no goroutine may be left.
func TestMain(m *testing.M) { leak.Main(m, 4) }
