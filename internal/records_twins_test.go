package internal_test

import (
	"strings"
	"testing"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

func TestTwinIDs(t *testing.T) {
	const session = schemas.SessionPrefix
	for id, want := range map[string]string{
		"1": "1.000 1,000", "1.000": "1 1000 1,000", "1006": "1.006 1,006", "1006.0": "1.006 1,006",
		"1,006": "1006 1.006", "1.234.567": "1234567 1,234,567", "123456": "123.456 123,456",
		"01006": "", "1.06": "", "1.234,567": "", "1234.567": "", "u1006": "",
		session + "1.006": session + "1006 " + session + "1,006",
	} {
		if got := strings.Join(records.TwinIDs(id), " "); got != want {
			t.Errorf("%s: got %q, want %q", id, got, want)
		}
	}
}
