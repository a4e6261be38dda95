package dataset

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// After all tests no goroutine may be left.
func TestMain(m *testing.M) { leak.Main(m, 4) }
