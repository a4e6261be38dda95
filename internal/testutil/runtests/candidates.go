package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"choir.example/internal/testutil/nearness"
	"choir.example/internal/testutil/tier"
)

// A candidate is a test or a script that the check of a change may run.
type candidate struct {
	test
	score  nearness.Score
	edited bool // the change edits its own lines
	always bool // it runs after every change, whatever the budget
}

// findCandidates lists the tests of the module in the root of a tree. Each script is a test of its
// own, with a name such as TestScripts/quickstart.
func findCandidates(tree fs.FS) ([]candidate, error) {
	tests, err := scan(tree)
	if err != nil {
		return nil, err
	}
	var all []candidate
	for _, t := range tests {
		if inOtherModule(tree, t.file) {
			continue
		}
		if t.scripts == "" {
			all = append(all, candidate{test: t})
			continue
		}
		files, err := fs.Glob(tree, path.Join(t.pkg, "testdata/script", t.scripts, "*.txtar"))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			script := t
			script.name += "/" + strings.TrimSuffix(path.Base(file), ".txtar")
			script.file = file
			script.first, script.last = 0, math.MaxInt
			all = append(all, candidate{test: script})
		}
	}
	return all, nil
}

func inOtherModule(tree fs.FS, file string) bool {
	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if _, err := fs.Stat(tree, dir+"/go.mod"); err == nil {
			return true
		}
	}
	return false
}

// markAlways marks the tests that a list names. Each line has a package and a pattern for
// path.Match. A line that matches nothing is an error, so that a renamed test cannot drop out.
func markAlways(all []candidate, list string) error {
	for line := range strings.Lines(list) {
		line, _, _ = strings.Cut(line, "#")
		pkg, pattern, _ := strings.Cut(strings.TrimSpace(line), " ")
		if pkg == "" {
			continue
		}
		found := false
		for i, c := range all {
			if matches, _ := path.Match(pattern, c.name); matches && c.pkg == pkg {
				all[i].always = true
				found = true
			}
		}
		if !found {
			return fmt.Errorf("no test matches %s %s, which must always run", pkg, pattern)
		}
	}
	return nil
}

// rank returns the candidates that are worth running after a change, the likeliest to fail first.
func rank(all []candidate, change *nearness.Change) ([]candidate, error) {
	var files []string
	for _, c := range all {
		files = append(files, c.file)
	}
	scores, err := change.Scores(slices.Compact(files))
	if err != nil {
		return nil, err
	}
	var ranked []candidate
	for _, c := range all {
		c.score = scores[c.file]
		c.edited = change.Touches(c.file, c.first, c.last)
		if c.edited {
			c.score *= 2 // it goes before the other tests of its file
		}
		if c.isWorthRunning() {
			ranked = append(ranked, c)
		}
	}
	slices.SortStableFunc(ranked, func(a, b candidate) int { return cmp.Compare(b.score, a.score) })
	return ranked, nil
}

// isWorthRunning asks for more evidence the slower a test is. Scripts need the least, because they
// are the only tests of many commands, and import nothing that would relate them to a package.
func (c candidate) isWorthRunning() bool {
	costly := c.required == tier.Costly || c.required == tier.CostlyPython
	switch {
	case c.always || c.edited:
		return true
	case c.required != "" && c.required.Tier() == tier.Full && !costly:
		return false
	case c.scripts != "":
		return c.score >= nearness.Faint
	case c.required == "":
		return c.score >= nearness.Related
	}
	return c.score >= nearness.Near
}

// expectedCPU returns the mean CPU time of this kind of test. It only divides the tests into
// batches. The budget is charged with measured times.
func (c candidate) expectedCPU() time.Duration {
	switch {
	case c.scripts != "":
		return 5 * time.Second
	case c.required == "":
		return 50 * time.Millisecond
	case c.required == tier.Long:
		return 2 * time.Second
	}
	return 6 * time.Second
}
