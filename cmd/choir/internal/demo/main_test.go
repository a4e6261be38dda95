package demo

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// TestMain runs two tests at a time, because federations mostly wait for elections and rounds. More
// would be too slow while the tests of package simulate are also running. It fails if any goroutine
// is still running after the tests.
func TestMain(m *testing.M) { leak.Main(m, 2) }
