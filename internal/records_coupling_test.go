package internal_test

import (
	"testing"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Private jobs rely on CouplesGroups to know every table whose records are orders.
func TestOrdersCoupleTheirLines(t *testing.T) {
	for name, c := range map[string]struct {
		columns []schemas.Column
		want    bool
	}{
		"order number":   {[]schemas.Column{{Group: true}}, true},
		"with a line id": {[]schemas.Column{{Group: true, Key: true}, {Key: true}}, false},
		"customer groups": {[]schemas.Column{{Group: true, Owner: true}, {Kind: schemas.Time}},
			false},
		"only a time": {[]schemas.Column{{Kind: schemas.Time}}, false},
	} {
		for _, replaceGroups := range []bool{false, true} {
			s := &schemas.Schema{Columns: c.columns, ReplaceGroups: replaceGroups}
			if schemas.CouplesGroups(s) != c.want ||
				(records.KindOf(s) == records.Order) != c.want {
				t.Errorf("%s, replaceGroups %v: want %v", name, replaceGroups, c.want)
			}
		}
	}
}
