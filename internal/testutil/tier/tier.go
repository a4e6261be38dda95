// Package tier assigns tests to three tiers. The environment variable CHOIR_TIER selects the tier
// to run:
//
//	unit (default)  go test ./...   needs only Go, and passes on a slow or busy machine
//	ci              .ci/run         adds long-running tests and those that need other programs
//	full            .ci/run full    adds the rest; .ci/run studies runs its longest suites
//
// A test belongs to the unit tier unless it requires a suite:
//
//	func TestLife(t *testing.T) {
//		tier.Long.Require(t)
//
// Each stage of .ci/run finds its tests by looking for the suite's name in the test function's own
// body, so helper functions must not refer to a suite. The runtests command selects the tests and
// enforces these rules.
//
// The functions in this package read the environment on every call. Go's test cache tracks only
// variables that are read while tests run, so do not call these functions to initialise
// package-level variables.
package tier

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// A Tier is a level of testing. Each tier includes the tests of all lower tiers.
type Tier int

// The tiers, from lowest to highest.
const (
	Unit Tier = iota
	// UnitAndLong is the part of the CI tier that needs only Go.
	UnitAndLong
	CI
	Full
)

var names = []string{Unit: "unit", UnitAndLong: "unit+long", CI: "ci", Full: "full"}

func (t Tier) String() string { return names[t] }

// current returns the selected tier. It panics on an unknown name, so that a typo cannot silently
// skip tests.
func current() Tier {
	name := cmp.Or(os.Getenv("CHOIR_TIER"), Unit.String())
	i := slices.Index(names, name)
	if i < 0 {
		panic(fmt.Sprintf("CHOIR_TIER is %q; expected one of %q", name, names))
	}
	return Tier(i)
}

// A Suite is a group of tests with the same requirements. The value of each Suite constant is its
// name in lower case.
type Suite string

// Suites in the CI tier.
const (
	Long     Suite = "long"     // takes half a second or more, and needs only Go
	Programs Suite = "programs" // needs bash, curl, git, Chromium, Node.js or a plain Python
	Python   Suite = "python"   // needs the libraries in .ci/requirements.txt
	Flower   Suite = "flower"   // needs Flower
	MLflow   Suite = "mlflow"   // needs MLflow
	Upgrade  Suite = "upgrade"  // needs the binary of an earlier release
)

// Suites in the Full tier.
const (
	Costly          Suite = "costly"          // takes CPU seconds; a cheaper test covers the feature
	CostlyPython    Suite = "costlypython"    // likewise, and needs what Python needs
	Soak            Suite = "soak"            // waits in real time, or tries many more cases
	Guides          Suite = "guides"          // follows a how-to guide or an example
	Limits          Suite = "limits"          // asserts time or memory limits; needs an idle machine
	Scale           Suite = "scale"           // large files, models and fleets
	Network         Suite = "network"         // tests slow or broken connections in real time
	Proxies         Suite = "proxies"         // needs HAProxy and nginx
	Idle            Suite = "idle"            // measures idle nodes for half an hour
	Quality         Suite = "quality"         // trains for minutes to check a model's metrics
	Datasets        Suite = "datasets"        // needs the public data sets in CHOIR_DATA
	Disks           Suite = "disks"           // mounts small file systems
	Deploy          Suite = "deploy"          // needs root, systemd and buildah
	Processors      Suite = "processors"      // needs ARM binaries and qemu
	Library         Suite = "library"         // needs libchoir and gcc
	Packages        Suite = "packages"        // needs the files of a release
	Microcontroller Suite = "microcontroller" // needs a compiler and an emulator for Cortex-M
	Web             Suite = "web"             // needs the npm package and the demos' models
	Encoders        Suite = "encoders"        // needs published text encoders
	Graphs          Suite = "graphs"          // exports full-size models with Python libraries
	Language        Suite = "language"        // needs a published language model
)

var (
	ciSuites   = []Suite{Long, Programs, Python, Flower, MLflow, Upgrade}
	fullSuites = []Suite{Soak, Guides, Limits, Scale, Network, Idle, Quality, Datasets, Disks,
		Deploy, Processors, Library, Packages, Microcontroller, Web, Encoders, Graphs, Language,
		Proxies, Costly, CostlyPython}
)

// Suites returns all suites.
func Suites() []Suite { return slices.Concat(ciSuites, fullSuites) }

// Tier returns the lowest tier that runs the suite.
func (s Suite) Tier() Tier {
	switch {
	case slices.Contains(ciSuites, s):
		return CI
	case slices.Contains(fullSuites, s):
		return Full
	}
	panic(fmt.Sprintf("suite %s does not belong to any tier", s))
}

// Enabled reports whether the selected tier includes the suite.
func (s Suite) Enabled() bool {
	return s.Tier() <= current() || s == Long && current() == UnitAndLong
}

// SkipPrefix is the start of the skip message of a test that belongs to a higher tier.
const SkipPrefix = "runs with CHOIR_TIER="

// Require skips the test or subtest unless the suite is enabled.
func (s Suite) Require(t testing.TB) {
	t.Helper()
	if !s.Enabled() {
		t.Skipf("%s%s (suite %s)", SkipPrefix, s.Tier(), s)
	}
}

// Size returns the size of a test's workload, such as its number of rows. It returns `enabled` if
// the suite is enabled, and `disabled` otherwise. The environment variable CHOIR_TEST_SIZE
// overrides both.
func (s Suite) Size(disabled, enabled int) int {
	if s.Enabled() {
		return Size(enabled)
	}
	return Size(disabled)
}

// Within logs how long an operation took. If the suite is enabled and the operation took longer
// than limit, it fails the test.
func (s Suite) Within(t testing.TB, what string, took, limit time.Duration) {
	t.Helper()
	report := t.Logf
	if took > limit && s.Enabled() {
		report = t.Errorf
	}
	report("%s took %v; the limit is %v", what, took.Round(time.Millisecond), limit)
}

// UnsupportedPrefix marks the output line that gives the reason passed to Unsupported.
const UnsupportedPrefix = "cannot run here: "

// Unsupported skips a test that cannot run on this machine or with these inputs, such as a test
// that needs root. .ci/run lists the test with the reason.
func Unsupported(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Skip(UnsupportedPrefix + strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", " "))
}

// Timeout is how long a test waits, in real time, for something that must happen. Its only purpose
// is to turn a hang into a failure, so it is far longer than even a slow or busy machine needs.
const Timeout = 3 * time.Minute
