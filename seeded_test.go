package choir_test

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Only test code may attach a seeded source to a context, and no program links test code.
func TestProgramsCannotSeedTheirSecrets(t *testing.T) {
	for name, text := range textFiles(t, os.DirFS(".")) {
		product := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") &&
			!under(name, "internal/testutil")
		if product && strings.Contains(text, ".WithSource") {
			t.Errorf("%s uses entropy.WithSource", name)
		}
		// The test federations call it, and only with the source of their context.
		if product && strings.Contains(text, ".FromStream") && name != "simulate/federation/nodes.go" {
			t.Errorf("%s uses protect.FromStream", name)
		}
	}
	for _, p := range listPackages(t) {
		public := !strings.Contains(p.ImportPath, "/internal/")
		if public && slices.Contains(p.Deps, module+"internal/testutil/tier") {
			t.Errorf("%s links test code", p.ImportPath)
		}
	}
}
