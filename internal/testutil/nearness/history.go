package nearness

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A commit lists the files that it edited, under the names that they have in the change's base.
type commit struct {
	hash  string
	paths []string
}

// history returns the commits up to the base, newest first. Older ones than these say little.
func (c *Change) history() ([]commit, error) {
	log, err := c.git("log", "--max-count=5000", "--no-merges", "--topo-order", "--find-renames",
		"--name-status", "--no-show-signature", "--format=%x00%H", c.base, "--")
	if err != nil {
		return nil, err
	}
	var commits []commit
	renamed := map[string]string{}
	for _, entry := range strings.Split(log, "\x00")[1:] {
		lines := strings.FieldsFunc(entry, func(r rune) bool { return r == '\n' })
		next := commit{hash: lines[0]}
		for _, line := range lines[1:] {
			fields := strings.Split(line, "\t") // the status, the old name if any, and the name
			name := unquote(fields[len(fields)-1])
			name = cmp.Or(renamed[name], name)
			if len(fields) == 3 {
				renamed[unquote(fields[1])] = name
			}
			next.paths = append(next.paths, name)
		}
		commits = append(commits, next)
	}
	return commits, nil
}

// A commit has its full weight up to these numbers of test files and of all files. Larger ones are
// often renames and rewordings, whose files have little in common.
const (
	focusedTests = 3
	focusedFiles = 8
)

// maxBlamed limits the files whose lines are traced, because each takes git up to half a second.
const maxBlamed = 50

// blamedLines matches a commit and its number of lines in the output of git blame --incremental.
var blamedLines = regexp.MustCompile(`(?m)^([0-9a-f]{40,64}) \d+ \d+ (\d+)$`)

// sameLines finds the tests that came with the changed lines. Every bug fix has a test, so this is
// the test that fails if the bug returns.
func (c *Change) sameLines(commits []commit, tests testTexts) (map[string]float64, error) {
	shares := map[string]float64{} // by commit: its share of each file's changed lines, summed
	blamed := 0
	for _, f := range c.files {
		var ranges []string
		for _, s := range f.before {
			// An insertion counts as a change of the two lines around it. Line 0 is the gap at the
			// start of a file, which may be new.
			if s.first > 0 {
				ranges = append(ranges, fmt.Sprintf("-L%d,+%d", s.first, cmp.Or(s.count, 2)))
			}
		}
		if len(ranges) == 0 || isProse(f.path) || blamed == maxBlamed {
			continue
		}
		blamed++
		out, err := c.git(slices.Concat([]string{"blame", "--incremental", "-w"}, ranges,
			[]string{c.base, "--", f.path})...)
		if err != nil {
			return nil, err
		}
		lines := map[string]int{}
		total := 0
		for _, m := range blamedLines.FindAllStringSubmatch(out, -1) {
			count, _ := strconv.Atoi(m[2]) // it consists of digits
			lines[m[1]] += count
			total += count
		}
		for hash, count := range lines {
			shares[hash] += float64(count) / float64(total)
		}
	}

	evidence := map[string]float64{}
	for _, commit := range commits {
		if share := shares[commit.hash]; share > 0 {
			edited := tests.among(commit.paths)
			for _, name := range edited {
				evidence[name] += share * min(1, focusedTests/float64(len(edited)))
			}
		}
	}
	return evidence, nil
}

// sameFiles estimates the probability that a commit which edits a changed file also edits a test,
// and sums it over the changed files. See Zimmermann et al., "Mining Version Histories to Guide
// Software Changes" (2004), who call this the confidence of a rule.
func (c *Change) sameFiles(commits []commit, tests testTexts) map[string]float64 {
	edits := map[string][]commit{}
	for _, commit := range commits {
		for _, name := range commit.paths {
			edits[name] = append(edits[name], commit)
		}
	}
	testsOf := map[string][]string{} // by commit
	evidence := map[string]float64{}
	for _, f := range c.files {
		if isProse(f.path) {
			continue
		}
		for _, commit := range edits[f.path] {
			if _, known := testsOf[commit.hash]; !known {
				testsOf[commit.hash] = tests.among(commit.paths)
			}
			weight := min(1, focusedFiles/float64(len(commit.paths)))
			for _, name := range testsOf[commit.hash] {
				evidence[name] += weight / float64(len(edits[f.path]))
			}
		}
	}
	return evidence
}

// isProse reports whether a file is a page. Pages change with all kinds of tests, but can only
// break those that name them.
func isProse(name string) bool { return strings.HasSuffix(name, ".md") }
