// Package nearness estimates which test files are likely to notice a change. Dependencies cannot
// tell, because the slowest tests depend on nearly every package. A test file is near a change if:
//
//   - it was edited by the commits that wrote the changed lines, or edited the changed files;
//   - it shares rare names or phrases with the changed lines;
//   - it tests a changed package, or a package that imports one.
//
// The package reads a git checkout and compiles nothing. Command runtests runs the tests.
package nearness

import (
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"slices"
	"strings"
)

// The weights of the evidence. Each kind adds at most its weight to a score.
const (
	editedWeight   = 8    // the test file or its data changed
	linesWeight    = 3    // see Change.sameLines
	filesWeight    = 2    // see Change.sameFiles
	termsWeight    = 1.5  // see sharedTerms
	namesakeWeight = 1    // store_test.go for store.go
	packageWeight  = 0.4  // it tests a changed package
	importerWeight = 0.15 // it tests a direct importer of a changed package
)

// A Score says how near a test file is to a change.
type Score float64

// The least scores that make a test worth its time.
const (
	// Near is reached by the tests of a changed package.
	Near Score = packageWeight
	// Related is reached by the tests of its direct importers.
	Related Score = importerWeight
	// Faint is reached by a test that was part of a few percent of a changed file's commits.
	Faint Score = 0.05
)

// Scores rates test files and scripts, whose paths are relative to the root of the checkout.
func (c *Change) Scores(testFiles []string) (map[string]Score, error) {
	tree := os.DirFS(c.dir)
	tests := testTexts{}
	for _, name := range testFiles {
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return nil, err
		}
		tests[name] = string(text)
	}
	packages, err := readPackages(tree)
	if err != nil {
		return nil, err
	}
	commits, err := c.history()
	if err != nil {
		return nil, err
	}
	sameLines, err := c.sameLines(commits, tests)
	if err != nil {
		return nil, err
	}

	scores := map[string]Score{}
	add := func(weight float64, evidence map[string]float64) {
		for name, strength := range evidence {
			// Weak evidence adds up, and strong evidence approaches the weight.
			scores[name] += Score(weight * math.Tanh(strength))
		}
	}
	add(linesWeight, sameLines)
	add(filesWeight, c.sameFiles(commits, tests))
	add(termsWeight, sharedTerms(c.files, tests))

	var changedPaths, namesakes []string
	changed := map[string]bool{}
	for _, f := range c.files {
		changedPaths = append(changedPaths, f.path)
		if stem, ok := strings.CutSuffix(f.path, ".go"); ok {
			namesakes = append(namesakes, stem+"_test.go")
		}
		// An edit of one test says nothing about the others in its package.
		if _, isTest := tests[f.path]; !isTest && !isProse(f.path) {
			changed[packages.owner(f.path)] = true
		}
	}
	addEach := func(weight Score, names []string) {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			if _, isTest := tests[name]; isTest {
				scores[name] += weight
			}
		}
	}
	addEach(editedWeight, tests.among(changedPaths))
	addEach(namesakeWeight, namesakes)
	addEach(packageWeight, packages.testsOf(changed))
	addEach(importerWeight, packages.testsOf(packages.importersOf(changed)))
	return scores, nil
}

// testTexts holds the text of each test file.
type testTexts map[string]string

// among returns the test files among some paths. A file of test data, or a test in Python, stands
// for the test files of its package that name it.
func (tests testTexts) among(paths []string) []string {
	found := map[string]bool{}
	for _, name := range paths {
		if _, isTest := tests[name]; isTest {
			found[name] = true
			continue
		}
		dir, _, isData := strings.Cut(name, "/testdata/")
		if strings.HasSuffix(name, "_test.py") {
			dir, isData = path.Dir(name), true
		}
		if !isData {
			continue
		}
		for test, text := range tests {
			if path.Dir(test) == dir && strings.Contains(text, path.Base(name)) {
				found[test] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}
