package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/internal/testutil/nearness"
	"choir.example/internal/testutil/tier"

	"golang.org/x/sync/errgroup"
)

// checkChange runs the tests that are nearest to a change, until one fails or the budget is spent.
func checkChange(args []string, width int, out, log io.Writer) error {
	flags := flag.NewFlagSet("runtests change", flag.ExitOnError)
	dry := flags.Bool("n", false, "print the tests in their order, and run none")
	budget := flags.Duration("budget", 5*time.Minute, "CPU `time` for building and running tests")
	suitesDir := flags.String("suites", "", "`directory` with a file for each suite besides long "+
		"that can run, which holds its environment as env -0 prints it")
	alwaysPath := flags.String("always", os.DevNull, "`file` that lists the tests for every change")
	_ = flags.Parse(args) // Parse exits on error
	if flags.NArg() != 1 {
		return errors.New("usage: runtests change [-n] [-budget TIME] [-suites DIR] " +
			"[-always FILE] COMMIT")
	}
	environments, err := readEnvironments(*suitesDir)
	if err != nil {
		return err
	}
	always, err := os.ReadFile(*alwaysPath)
	if err != nil {
		return err
	}

	all, err := findCandidates(os.DirFS("."))
	if err != nil {
		return err
	}
	if err := markAlways(all, string(always)); err != nil {
		return err
	}
	change, err := nearness.Since(".", flags.Arg(0))
	if err != nil {
		return err
	}
	ranked, err := rank(all, change)
	if err != nil {
		return err
	}

	var runnable []candidate
	unavailable := map[tier.Suite][]candidate{}
	for _, c := range ranked {
		// The edit may be in a subtest, which would skip itself in its parent's suite.
		for _, suite := range []tier.Suite{tier.Costly, tier.CostlyPython} {
			if _, offered := environments[suite]; offered && c.edited && slices.Contains(c.suites, suite) {
				c.required = suite
			}
		}
		if _, ok := environments[c.required]; ok {
			runnable = append(runnable, c)
		} else {
			unavailable[c.required] = append(unavailable[c.required], c)
		}
	}
	batches := divide(runnable)
	if *dry {
		printBatches(out, batches)
		return nil
	}

	r := &report{out: out}
	leftOut, err := runBatches(batches, environments, *budget, width, r, log)
	if err != nil {
		return err
	}
	for _, suite := range slices.Sorted(maps.Keys(unavailable)) {
		reportLeftOut(r, unavailable[suite], fmt.Sprintf("the suite %s needs its stage", suite))
	}
	if r.hasFailed() {
		reportLeftOut(r, leftOut, "a test failed before their turn")
	} else {
		reportLeftOut(r, leftOut, "beyond the budget")
	}
	return r.finish()
}

// readEnvironments returns the environment of each suite that can run. The unit tier and the suite
// long need only Go, so they inherit this process's.
func readEnvironments(dir string) (map[tier.Suite][]string, error) {
	environments := map[tier.Suite][]string{"": nil, tier.Long: nil}
	if dir == "" {
		return environments, nil
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			return nil, err
		}
		variables := strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
		environments[tier.Suite(file.Name())] = variables
	}
	return environments, nil
}

// A batch holds the tests for one invocation of go test.
type batch struct {
	batchKey
	tests    []candidate
	expected time.Duration // CPU time
}

type batchKey struct {
	pkg    string
	suite  tier.Suite // long also stands for the unit tier
	always bool
}

const (
	// linkCPU is the mean CPU time of go test without any test.
	linkCPU = 3 * time.Second
	// waveCPU is the expected CPU time of the tests that may be reordered to share a binary. Larger
	// waves link less often, and smaller ones keep better to the order and the budget.
	waveCPU = 50 * time.Second
)

// divide cuts the ranked tests into waves, and each wave into batches. The tests that always run
// follow the first wave.
func divide(ranked []candidate) []*batch {
	var always []candidate
	waves := [][]candidate{nil}
	expected := time.Duration(0)
	for _, c := range ranked {
		if c.always {
			always = append(always, c)
			continue
		}
		if expected >= waveCPU {
			waves = append(waves, nil)
			expected = 0
		}
		wave := &waves[len(waves)-1]
		if !slices.ContainsFunc(*wave, func(other candidate) bool { return other.pkg == c.pkg }) {
			expected += linkCPU
		}
		expected += c.expectedCPU()
		*wave = append(*wave, c)
	}

	var batches []*batch
	for _, wave := range slices.Insert(waves, 1, always) {
		byKey := map[batchKey]*batch{}
		for _, c := range wave {
			key := batchKey{c.pkg, cmp.Or(c.required, tier.Long), c.always}
			if byKey[key] == nil {
				byKey[key] = &batch{batchKey: key, expected: linkCPU}
				batches = append(batches, byKey[key])
			}
			byKey[key].tests = append(byKey[key].tests, c)
			byKey[key].expected += c.expectedCPU()
		}
	}
	return batches
}

func (b *batch) command(env []string) *command {
	c := &command{tier: tier.UnitAndLong, packages: []string{b.pkg}, env: env,
		flags: []string{"-timeout=10m"}}
	if b.suite != tier.Long {
		// Go's test cache does not notice a change of other programs.
		c.tier = b.suite.Tier()
		c.flags = append(c.flags, "-count=1")
	}
	for _, t := range b.tests {
		c.tests = append(c.tests, t.name)
	}
	return c
}

// runBatches runs batches in their order, and returns the tests of those that it left out. It never
// interrupts a batch, so one that takes longer than expected can overrun the budget.
func runBatches(batches []*batch, environments map[tier.Suite][]string, budget time.Duration,
	width int, r *report, log io.Writer,
) ([]candidate, error) {
	var (
		mu      sync.Mutex    // guards the variables below
		next    int           // the first batch that no worker has considered
		charged time.Duration // measured for finished batches, and expected for running ones
		leftOut []candidate
	)
	take := func() *batch {
		mu.Lock()
		defer mu.Unlock()
		for next < len(batches) {
			b := batches[next]
			next++
			if !r.hasFailed() && (b.always || charged+b.expected <= budget) {
				charged += b.expected
				return b
			}
			leftOut = append(leftOut, b.tests...)
		}
		return nil
	}
	var workers errgroup.Group
	for range width {
		workers.Go(func() error {
			for b := take(); b != nil; b = take() {
				c := b.command(environments[b.suite])
				if err := c.run(r, log); err != nil {
					return err
				}
				r.progress(fmt.Sprintf("     %s: %d tests took %.0fs CPU; expected %.0fs",
					b.pkg, len(b.tests), c.cpu.Seconds(), b.expected.Seconds()))
				mu.Lock()
				charged += c.cpu - b.expected
				mu.Unlock()
			}
			return nil
		})
	}
	err := workers.Wait()
	return leftOut, err
}

// reportLeftOut lists the tests in the progress output, and sums them up among the skipped ones.
func reportLeftOut(r *report, tests []candidate, reason string) {
	if len(tests) == 0 {
		return
	}
	edited := 0
	for _, c := range tests {
		r.progress(fmt.Sprintf("left out: %s %s", c.pkg, c.name))
		if c.edited {
			edited++
		}
	}
	r.skip(fmt.Sprintf("%d tests, %d of them edited, such as %s %s", len(tests), edited,
		tests[0].pkg, tests[0].name), reason)
}

// printBatches prints each test's score, and the expected CPU time up to the end of its batch.
func printBatches(out io.Writer, batches []*batch) {
	total := time.Duration(0)
	for _, b := range batches {
		total += b.expected
		for _, c := range b.tests {
			fmt.Fprintf(out, "%.0fs\t%.2f\t%s\t%s\n", total.Seconds(), c.score, c.file, c.name)
		}
	}
}
