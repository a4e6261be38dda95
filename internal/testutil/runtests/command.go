package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/testutil/tier"
)

// A command is one call of go test.
type command struct {
	tier     tier.Tier
	flags    []string
	packages []string
	tests    []string // each must run; empty: all tests of the tier
}

var runFlag = regexp.MustCompile(`^--?run($|=)`)

// plan returns the commands for a tier or a suite. A suite gets one command for each
// package, so that a new test invalidates no other package's cached result.
func plan(selection string, args []string) ([]*command, error) {
	var all command
	for _, arg := range args {
		if arg == "." || strings.HasPrefix(arg, "./") {
			all.packages = append(all.packages, arg)
		} else {
			all.flags = append(all.flags, arg)
		}
	}
	for _, whole := range []tier.Tier{tier.Unit, tier.CI} {
		if selection == whole.String() {
			all.tier = whole
			return []*command{&all}, nil
		}
	}
	suite := tier.Suite(selection)
	if !slices.Contains(tier.Suites(), suite) {
		return nil, fmt.Errorf("unknown suite %q, want unit, ci or one of %v", suite, tier.Suites())
	}
	if slices.ContainsFunc(all.flags, runFlag.MatchString) {
		return nil, fmt.Errorf("the suite selects the tests; for -run, use CHOIR_TIER=%s go test",
			suite.Tier())
	}
	tests, err := scan(os.DirFS("."))
	if err != nil {
		return nil, err
	}
	var commands []*command
	byPackage := map[string]*command{}
	for _, t := range tests {
		if !all.covers(t.pkg) || !slices.Contains(t.suites, suite) {
			continue
		}
		c := byPackage[t.pkg]
		if c == nil {
			c = &command{tier: suite.Tier(), flags: all.flags, packages: []string{t.pkg}}
			byPackage[t.pkg], commands = c, append(commands, c)
		}
		c.tests = append(c.tests, t.name)
	}
	// Large packages start first, so that none is left to run alone at the end.
	slices.SortStableFunc(commands, func(a, b *command) int { return len(b.tests) - len(a.tests) })
	return commands, nil
}

// covers reports whether the command's patterns match a package. No pattern matches all.
func (c *command) covers(pkg string) bool {
	return len(c.packages) == 0 || slices.ContainsFunc(c.packages, func(pattern string) bool {
		tree, recursive := strings.CutSuffix(pattern, "...")
		return path.Clean(pkg) == path.Clean(tree) || recursive && strings.HasPrefix(pkg, tree)
	})
}

// run adds the command's results to the report, and copies its events to the log.
func (c *command) run(r *report, log io.Writer) error {
	cmd := exec.Command("go", slices.Concat([]string{"test", "-json"}, c.selectedFlags(), c.packages)...)
	cmd.Env = append(os.Environ(), "CHOIR_TIER="+c.tier.String())
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start go test: %w", err)
	}
	results := newResults(c, r)
	readErr := readEvents(stdout, log, results.add)
	_, _ = io.Copy(io.Discard, stdout) // after an error, go test must not block on its pipe
	if err := cmp.Or(cmd.Wait(), readErr); err != nil && !results.failed {
		r.fail("go test", fmt.Sprintf("%s%v\n", &stderr, err), c.rerunCommand("", c.packages...))
	}
	return nil
}

func (c *command) selectedFlags() []string {
	if len(c.tests) == 0 {
		return c.flags
	}
	return slices.Concat(c.flags, []string{"-run", "^(" + strings.Join(c.tests, "|") + ")$"})
}

func readEvents(from io.Reader, log io.Writer, add func(event)) error {
	for events, copies := json.NewDecoder(from), json.NewEncoder(log); ; {
		var e event
		if err := events.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read events: %w", err)
		}
		add(e)
		if err := copies.Encode(e); err != nil {
			return fmt.Errorf("write log: %w", err)
		}
	}
}

// relevantEnv matches the variables that a test's result or its cached build depends on.
var relevantEnv = regexp.MustCompile(`^(CHOIR_(TEST_\w+|DATA|KERNEL|PYTHON)|CGO_ENABLED|GO(FLAGS|OS|ARCH|ARM))$`)

// rerunCommand returns a shell command that runs a test or subtest again, or all selected tests.
func (c *command) rerunCommand(test string, packages ...string) string {
	words := []string{"CHOIR_TIER=" + c.tier.String()}
	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		if name, value, _ := strings.Cut(variable, "="); relevantEnv.MatchString(name) {
			words = append(words, name+"="+quote(value))
		}
	}
	flags := c.selectedFlags()
	if test != "" {
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
		flags = slices.Concat(c.flags, []string{"-run", pattern})
	}
	dir, _ := os.Getwd() // go test has just run in it
	for _, arg := range slices.Concat([]string{"go", "-C", dir, "test"}, flags, packages) {
		words = append(words, quote(arg))
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w./=,:-]+$`)

// quote protects a word from the shell.
func quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
