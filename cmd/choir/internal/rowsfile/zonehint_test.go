package rowsfile

import (
	"strings"
	"testing"

	"choir.example/internal/data/validate"
)

func TestHintForAZoneAbbreviation(t *testing.T) {
	_, err := new(validate.Review).Decide("a.csv",
		[]validate.Warning{{Kind: validate.Zone, Level: validate.Certain}}, false)
	if hint := Hint(err); !strings.Contains(hint, "--zone") || strings.Contains(hint, "--as-is") {
		t.Errorf("got %q", hint)
	}
}
