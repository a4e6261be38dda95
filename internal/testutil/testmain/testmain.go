// Package testmain trades memory for speed in packages whose tests allocate much or sync many files:
//
//	func TestMain(m *testing.M) { os.Exit(testmain.Run(m)) }
package testmain

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"choir.example/internal/testutil/memdir"
	"choir.example/internal/testutil/tier"
)

// gcPercent is high because tests have small heaps, which Go would otherwise collect every 4 MB.
const gcPercent = 400

// Run runs the tests with fewer garbage collections and with temporary files in memory, and returns
// their exit code. The variables GOGC and TMPDIR take precedence. Benchmarks and the full tier
// measure time and memory, so Run changes nothing for them.
func Run(m interface{ Run() int }) int {
	isBenchmark := func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") }
	if tier.Limits.Enabled() || slices.ContainsFunc(os.Args, isBenchmark) {
		return m.Run()
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	if os.Getenv("TMPDIR") == "" && memdir.Usable() {
		if err := os.Setenv("TMPDIR", memdir.Parent); err != nil {
			panic(err)
		}
	}
	return m.Run()
}
