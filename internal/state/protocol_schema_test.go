package state

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
)

func TestCellRulesNeedVersion7(t *testing.T) {
	for _, c := range []struct {
		schema schemas.Schema
		needs  bool
	}{
		{schemas.Schema{Columns: []schemas.Column{{Name: "percent"}}}, false},
		{schemas.Schema{Columns: []schemas.Column{{Percent: true}}}, true},
		{schemas.Schema{Columns: []schemas.Column{{Guests: []string{"0"}}}}, true},
		{schemas.Schema{FoldIDs: true, Columns: []schemas.Column{{Hashed: true}}}, true},
	} {
		if got := SchemaNeeds(c.schema.Encode()); got != protocol.CellRules.NeededIf(c.needs) {
			t.Errorf("%s needs version %d", c.schema.Encode(), got)
		}
	}
}
