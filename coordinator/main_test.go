package coordinator

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// A federation in virtual time rarely saturates a processor, so TestMain runs more tests in
// parallel than there are processors. It also checks that no goroutine has leaked after all tests.
func TestMain(m *testing.M) { leak.Main(m, 8) }
