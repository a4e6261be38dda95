package erasure

import (
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

func TestPredictionsOfSkippedTablesAreNeitherGapsNorErased(t *testing.T) {
	for table, skipped := range map[string]bool{"sales": true, "visits": false} {
		schema, names := &schemas.Schema{Name: table}, []string{"sales"}
		customer, nobody := &store.Owned{Skipped: names}, &store.Owned{Skipped: names, Nobody: true}
		customer.InPredictions("m", schema)(nil, time.Time{}, nil)
		erased := nobody.InPredictions("m", schema)(nil, time.Time{}, nil)
		if gaps := customer.Gaps(); (len(gaps) == 0) != skipped || erased == skipped {
			t.Errorf("table %s: gaps %v, erased %v", table, gaps, erased)
		}
	}
}
