package main

import (
	"maps"
	"slices"
	"strings"

	"choir.example/internal/testutil/tier"
)

// An event is a line of go test -json.
type event struct {
	Action      string
	Package     string  `json:",omitempty"`
	Test        string  `json:",omitempty"`
	Output      string  `json:",omitempty"`
	Elapsed     float64 `json:",omitempty"` // seconds
	ImportPath  string  `json:",omitempty"` // set for build events
	FailedBuild string  `json:",omitempty"`
}

// results converts the events of one command into report entries.
type results struct {
	command  *command
	report   *report
	packages map[string]outcomes
	builds   map[string]string // the compiler's output, by import path
	failed   bool
}

// outcomes maps the names of a package's tests and subtests to their outcomes. The key "" holds the
// outcome of the package itself.
type outcomes map[string]*outcome

type outcome struct {
	// `action` is the type of the test's latest event, such as "run" or "pass". Events of type
	// "output" do not change it.
	action string
	output strings.Builder
}

func newResults(c *command, r *report) *results {
	return &results{command: c, report: r, packages: map[string]outcomes{}, builds: map[string]string{}}
}

func (r *results) add(e event) {
	if e.Package == "" {
		r.builds[e.ImportPath] += e.Output
		return
	}
	tests := r.packages[e.Package]
	if tests == nil {
		tests = outcomes{}
		r.packages[e.Package] = tests
	}
	if tests[e.Test] == nil {
		tests[e.Test] = &outcome{}
	}
	o := tests[e.Test]
	if !strings.HasPrefix(e.Output, "=== ") && !strings.HasPrefix(e.Output, "--- ") {
		o.output.WriteString(r.builds[e.FailedBuild] + e.Output)
	}
	// With -count, a test runs several times. Once one run has failed, later runs must not
	// overwrite that result.
	if e.Action != "output" && o.action != "fail" {
		o.action = e.Action
	}
	if e.Test == "" && (e.Action == "pass" || e.Action == "fail") {
		r.finishPackage(e.Package, tests)
		delete(r.packages, e.Package)
	}
}

func (r *results) finishPackage(pkg string, tests outcomes) {
	own, explained := tests[""], false
	fail := func(name, output string) {
		r.failed, explained = true, true
		r.report.fail(strings.TrimSpace(pkg+" "+name), output, r.command.rerunCommand(name, pkg))
	}
	r.report.progress(lastLine(own.output.String()))
	for _, name := range slices.Sorted(maps.Keys(tests))[1:] {
		output := tests[name].output.String()
		switch tests[name].action {
		case "pass":
			r.report.pass()
		case "skip":
			if !strings.Contains(output, tier.SkipPrefix) {
				r.report.skip(pkg+" "+name, skipReason(output))
			} else if slices.Contains(r.command.tests, name) {
				fail(name, "the test was skipped because it requires suites from two tiers (this tier and a "+
					"higher one); name only the suite of the higher tier\n"+output)
			}
		case "fail":
			if output != "" || !tests.hasFailedSubtest(name) {
				fail(name, output)
			}
		// The test started but reported no result. Either the test binary exited early, or this is
		// a benchmark, which reports no result even if it passes.
		case "run", "cont":
			if own.action == "fail" {
				fail(name, "the test was still running when the test binary "+
					"exited\n"+output+own.output.String())
			} else {
				r.report.pass()
			}
		}
	}
	if own.action == "fail" && !explained {
		fail("", own.output.String())
	}
	for _, name := range r.command.tests {
		if own.action == "pass" && tests[name] == nil {
			fail(name, "the test was selected but did not run\n")
		}
	}
}

// hasFailedSubtest reports whether a subtest of a test has failed.
func (tests outcomes) hasFailedSubtest(parent string) bool {
	for name, o := range tests {
		if o.action == "fail" && strings.HasPrefix(name, parent+"/") {
			return true
		}
	}
	return false
}

// skipReason extracts the reason for a skip from a test's output. Output from the test's cleanup
// may follow the reason.
func skipReason(output string) string {
	for line := range strings.Lines(output) {
		if strings.Contains(line, tier.UnsupportedPrefix) {
			return strings.TrimSpace(strings.Replace(line, tier.UnsupportedPrefix, "", 1))
		}
	}
	return lastLine(output)
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:])
}
