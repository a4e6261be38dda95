package schemas

import (
	"strings"
	"testing"
)

func TestSplitPrefersTheLongestName(t *testing.T) {
	p := NewCatalogue(&Column{Kind: ID, Categories: []string{"a b c d", "a bc", "a  c", "a b"}}).phrases
	for text, want := range map[string]string{"a b c d a b": "a b c d|a b", "a b c e": "a b|c|e",
		"a bcd": "a|bcd", "a  c\ta c": "a  c|a|c", "z a bc": "z|a bc"} {
		if got := strings.Join(p.split(text), "|"); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
