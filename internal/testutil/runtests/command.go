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
	"time"

	"choir.example/internal/testutil/tier"
)

// A command is one invocation of go test.
type command struct {
	tier     tier.Tier
	flags    []string
	packages []string
	tests    []string // tests or subtests that must run; empty means all tests of c.tier
	env      []string // nil means this process's environment

	cpu time.Duration // the CPU time of the build and the tests, set by run
}

var runFlag = regexp.MustCompile(`^--?run($|=)`)

// plan returns the go test commands for a tier or a suite (see package tier). A suite gets one
// command for each package, so that adding a test to one package does not invalidate the cached
// results of the others.
func plan(selection string, args []string) ([]*command, error) {
	var all command
	for _, arg := range args {
		if arg == "." || strings.HasPrefix(arg, "./") {
			all.packages = append(all.packages, arg)
		} else {
			all.flags = append(all.flags, arg)
		}
	}
	for _, whole := range []tier.Tier{tier.Unit, tier.UnitAndLong, tier.CI} {
		if selection == whole.String() {
			all.tier = whole
			return []*command{&all}, nil
		}
	}
	suite := tier.Suite(selection)
	if !slices.Contains(tier.Suites(), suite) {
		return nil, fmt.Errorf("unknown suite %q; expected unit, ci or one of %v", suite, tier.Suites())
	}
	if slices.ContainsFunc(all.flags, runFlag.MatchString) {
		return nil, fmt.Errorf("-run cannot be combined with a suite; run CHOIR_TIER=%s go test "+
			"-run instead",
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
	// Start the packages with the most tests first, so that no large package is left running alone
	// at the end.
	slices.SortStableFunc(commands, func(a, b *command) int { return len(b.tests) - len(a.tests) })
	return commands, nil
}

// covers reports whether the command's package patterns match pkg. An empty list of patterns
// matches every package.
func (c *command) covers(pkg string) bool {
	return len(c.packages) == 0 || slices.ContainsFunc(c.packages, func(pattern string) bool {
		tree, recursive := strings.CutSuffix(pattern, "...")
		return path.Clean(pkg) == path.Clean(tree) || recursive && strings.HasPrefix(pkg, tree)
	})
}

// run runs go test, adds the results to the report and copies the JSON events to log.
func (c *command) run(r *report, log io.Writer) error {
	cmd := exec.Command("go", slices.Concat([]string{"test", "-json"}, c.selectedFlags(), c.packages)...)
	cmd.Env = append(c.environment(), "CHOIR_TIER="+c.tier.String())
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
	_, _ = io.Copy(io.Discard, stdout) // drain the pipe so that go test cannot block after an error
	if err := cmp.Or(cmd.Wait(), readErr); err != nil && !results.failed {
		r.fail("go test", fmt.Sprintf("%s%v\n", &stderr, err), c.rerunCommand("", c.packages...))
	}
	c.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return nil
}

func (c *command) environment() []string {
	if c.env == nil {
		return os.Environ()
	}
	return slices.Clone(c.env)
}

func (c *command) selectedFlags() []string {
	if len(c.tests) == 0 {
		return c.flags
	}
	var patterns []string
	for _, name := range c.tests {
		patterns = append(patterns, exactly(name))
	}
	return slices.Concat(c.flags, []string{"-run", strings.Join(patterns, "|")})
}

// exactly returns the pattern for -run that selects one test or subtest.
func exactly(test string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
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

// relevantEnv matches the environment variables that affect a test's result or its cached build.
var relevantEnv = regexp.MustCompile(`^(CHOIR_(TEST_\w+|DATA|KERNEL|PYTHON)|CGO_ENABLED|GO(FLAGS|OS|ARCH|ARM))$`)

// rerunCommand returns a shell command that reruns a test or subtest, or all selected tests if test
// is empty.
func (c *command) rerunCommand(test string, packages ...string) string {
	words := []string{"CHOIR_TIER=" + c.tier.String()}
	for _, variable := range slices.Sorted(slices.Values(c.environment())) {
		if name, value, _ := strings.Cut(variable, "="); relevantEnv.MatchString(name) {
			words = append(words, name+"="+quote(value))
		}
	}
	flags := c.selectedFlags()
	if test != "" {
		flags = slices.Concat(c.flags, []string{"-run", exactly(test)})
	}
	dir, _ := os.Getwd() // the directory exists: go test just ran in it
	for _, arg := range slices.Concat([]string{"go", "-C", dir, "test"}, flags, packages) {
		words = append(words, quote(arg))
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w./=,:-]+$`)

// quote quotes a word for the shell if necessary.
func quote(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
