package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
)

// A report collects the results of concurrent commands.
type report struct {
	mu       sync.Mutex // guards the fields below
	out      io.Writer
	passed   int
	skips    []string
	failures []string
}

func (r *report) progress(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(r.out, line)
}

func (r *report) pass() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.passed++
}

func (r *report) skip(test, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.skips = append(r.skips, fmt.Sprintf("SKIP %s: %s\n", test, reason))
}

func (r *report) fail(test, output, command string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures = append(r.failures,
		fmt.Sprintf("\n--- FAIL: %s\n%srepeat: %s\n", test, elideMiddle(output), command))
}

func (r *report) hasFailed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.failures) > 0
}

// elideMiddle omits the middle of a long output. It keeps the start, where panics appear, and the
// end, where errors appear.
func elideMiddle(output string) string {
	const keep = 60 // lines kept at each end
	lines := slices.Collect(strings.Lines(output))
	if omitted := len(lines) - 2*keep; omitted > 1 {
		lines = slices.Replace(lines, keep, keep+omitted, fmt.Sprintf("    [%d more lines]\n", omitted))
	}
	return strings.Join(lines, "")
}

// finish prints the summary, after all commands have ended.
func (r *report) finish() error {
	fmt.Fprintf(r.out, "%s%d passed, %d failed, %d skipped\n%s", strings.Join(r.skips, ""),
		r.passed, len(r.failures), len(r.skips), strings.Join(r.failures, ""))
	switch {
	case len(r.failures) > 0:
		return errFailed
	case r.passed+len(r.skips) == 0:
		return errors.New("no test ran")
	}
	return nil
}
