package inference

import (
	"testing"

	"choir.example/internal/data/schemas"
)

func TestRequestsSpellIDsAsTheTableDoes(t *testing.T) {
	for _, table := range []bool{true, false} {
		format := &inputFormat{foldsIDs: table}
		if got := format.apply(&schemas.Schema{FoldIDs: !table}).FoldIDs; got != table {
			t.Errorf("the table has foldIds %v, but requests are read with %v", table, got)
		}
	}
}
