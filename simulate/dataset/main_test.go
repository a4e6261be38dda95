package dataset

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// TestMain fails if any goroutine is still running after the tests.
func TestMain(m *testing.M) { leak.Main(m, 4) }
