package simulate

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// TestMain runs a few tests at a time, because federations mostly wait for elections and rounds.
// Tests that measure time or memory run first, one at a time. It fails if any goroutine is still
// running after the tests.
func TestMain(m *testing.M) { leak.Main(m, 4) }
