package simulatecmd

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/experimentfile"
)

// Each built-in experiment belongs to one of the groups shown in the overview list.
func TestExperimentsAreInGroups(t *testing.T) {
	groups := map[string]bool{}
	for _, g := range experimentGroups {
		groups[g.first] = true
	}
	for _, name := range experimentfile.BuiltinNames() {
		if first, _, _ := strings.Cut(name, "-"); !groups[first] {
			t.Errorf("%s is in no group of experimentGroups", name)
		}
	}
}
