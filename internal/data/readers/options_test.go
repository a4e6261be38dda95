package readers_test

import (
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
)

func TestSeparatorIsOneKnownCharacter(t *testing.T) {
	for separator, valid := range map[string]bool{
		"": true, ",": true, ";": true, "|": true, "\t": true, "tab": true, `\t`: true,
		",;": false, ";|": false, ":": false,
	} {
		_, _, err := readers.Configure(dialects.Options{Separator: separator})
		if (err == nil) != valid {
			t.Errorf("separator %q: error %v, want valid=%t", separator, err, valid)
		}
	}
}
