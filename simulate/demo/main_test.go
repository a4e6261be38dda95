package demo

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// Federations mostly wait for elections and rounds, so two tests run at the same time. More would
// be too slow beside the tests of package simulate. After all tests no goroutine may be left.
func TestMain(m *testing.M) { leak.Main(m, 2) }
