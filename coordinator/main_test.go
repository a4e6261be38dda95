package coordinator

import (
	"testing"

	"choir.example/internal/testutil/leak"
)

// A federation in virtual time seldom fills a processor, so more tests run at once than there are
// processors. What a coordinator starts ends with it: after all tests no goroutine is left.
func TestMain(m *testing.M) { leak.Main(m, 8) }
