package mobile_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestDeviceHoldsMoreItemsThanAJob(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := &shop{T: t}
	config := deviceConfig(filepath.Join(t.TempDir(), "app"), "")
	n := s.open(config)
	s.ok(n.SetSchema(purchases))
	for batch := range 7 {
		var rows strings.Builder
		for i := batch * 10_000; i < (batch+1)*10_000; i++ {
			fmt.Fprintf(&rows, `{"order": "o%d", "customer": "me", "at": %d, "item": "p%d"}`+"\n",
				i, 1_760_000_000+i, i)
		}
		s.says(`"added":10000`)(n.AddRows("purchases", rows.String(), ""))
	}
	s.ok(n.Close())
	n = s.open(config)
	s.says(`"added":1`)(n.AddRows("purchases", newProduct, ""))
	s.hasRows(n, 70_001)
	s.ok(n.Erase())
	s.hasRows(n, 0)
}
