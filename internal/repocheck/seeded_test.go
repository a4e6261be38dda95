package repocheck

import (
	"slices"
	"strings"
	"testing"
)

// Only test code may attach a seeded source to a context, only simulations may seed privacy noise,
// and no program links test code.
func TestProgramsCannotSeedTheirSecrets(t *testing.T) {
	seeding := map[string][]string{
		".WithSource":    nil,
		".FromStream":    {"simulate/federation/nodes.go"},
		"protect.Seeded": {"simulate/federation/nodes.go", "simulate/private.go"},
	}
	for name, text := range textFiles(t, repository) {
		product := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") &&
			!under(name, "internal/testutil")
		for call, allowed := range seeding {
			if product && strings.Contains(text, call) && !slices.Contains(allowed, name) {
				t.Errorf("%s uses %s", name, call)
			}
		}
	}
	for _, p := range listPackages(t) {
		public := !strings.Contains(p.ImportPath, "/internal/")
		if public && slices.Contains(p.Deps, module+"internal/testutil/tier") {
			t.Errorf("%s links test code", p.ImportPath)
		}
	}
}
