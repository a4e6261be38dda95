package readers_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestZonesAndWarningsOfTimes(t *testing.T) {
	s := &schemas.Schema{Label: "y", Columns: []schemas.Column{{Name: "at", Kind: schemas.Time},
		{Name: "y", Kind: schemas.Boolean}}}
	for _, c := range []struct{ zone, at, want string }{
		{"+08:00", "2020-03-05 00:30", "1583339400 [] <nil>"},
		{"+08:00", "2020-03-04 16:30 UTC", "1583339400 [] <nil>"},
		{"+08:00", "2020-03-04T17:30+01:00", "1583339400 [] <nil>"},
		{"Atlantis", "1", "expected a name"},
		{"", time.Now().UTC().Add(time.Hour).Format(time.DateTime), "in the future"},
		{"", "1583339400,1\n1583339400000", "different units"},
	} {
		var at float64
		skipped, err := readers.CSV{Zone: c.zone}.Read(strings.NewReader("at,y\n"+c.at+",1\n"), "f",
			s, func(_ int, row schemas.Row) error { at = row[0]; return nil })
		if got := fmt.Sprintf("%.0f %v %v", at, skipped.Warnings, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
