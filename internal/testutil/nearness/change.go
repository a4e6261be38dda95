package nearness

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Change is the difference between a commit and the files of a checkout, tracked or not.
type Change struct {
	dir, base string
	files     []changedFile
}

type changedFile struct {
	path          string
	before, after []span // the changed lines in the base and in the checkout
	text          string // those lines, and the first lines of the declarations around them
}

// A span is a range of lines. If its count is 0, it is the gap after its first line.
type span struct{ first, count int }

// Since returns the change since a commit, in the checkout whose root is dir.
func Since(dir, base string) (*Change, error) {
	c := &Change{dir: dir, base: base}
	diff, err := c.git("diff", "--unified=0", "--no-renames", "--no-prefix", "--no-color",
		"--no-ext-diff", base, "--")
	if err != nil {
		return nil, err
	}
	c.files = parseDiff(diff)

	untracked, err := c.git("ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	for name := range strings.FieldsFuncSeq(untracked, func(r rune) bool { return r == 0 }) {
		f := changedFile{path: name}
		if info, err := os.Lstat(filepath.Join(dir, name)); err == nil && isSmallFile(info) {
			text, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			f.text = string(text)
			f.after = []span{{1, strings.Count(f.text, "\n") + 1}}
		}
		c.files = append(c.files, f)
	}
	return c, nil
}

// isSmallFile excludes links, and data sets that lie in the checkout.
func isSmallFile(info os.FileInfo) bool { return info.Mode().IsRegular() && info.Size() < 1<<20 }

// Touches reports whether the change edits a file between two lines, which are included.
func (c *Change) Touches(path string, first, last int) bool {
	overlaps := func(s span) bool {
		if s.count == 0 {
			return first <= s.first && s.first < last
		}
		return s.first <= last && first < s.first+s.count
	}
	return slices.ContainsFunc(c.files, func(f changedFile) bool {
		return f.path == path && slices.ContainsFunc(f.after, overlaps)
	})
}

var hunkHeader = regexp.MustCompile(`^@@ -(\d+)(?:,(\d+))? \+(\d+)(?:,(\d+))? @@`)

// parseDiff reads a diff without context, prefixes and renames.
func parseDiff(diff string) []changedFile {
	var files []changedFile
	for _, part := range strings.Split("\n"+diff, "\ndiff --git ")[1:] {
		names, body, _ := strings.Cut(part, "\n")
		f := changedFile{path: unquote(names[:len(names)/2])} // the header has the name twice
		if start := strings.Index(body, "\n@@ "); start >= 0 {
			f.text = body[start:]
		}
		for line := range strings.Lines(f.text) {
			if m := hunkHeader.FindStringSubmatch(line); m != nil {
				f.before = append(f.before, parseSpan(m[1], m[2]))
				f.after = append(f.after, parseSpan(m[3], m[4]))
			}
		}
		files = append(files, f)
	}
	return files
}

// parseSpan reads two strings of digits. Git omits a count of 1.
func parseSpan(first, count string) span {
	s := span{count: 1}
	s.first, _ = strconv.Atoi(first)
	if count != "" {
		s.count, _ = strconv.Atoi(count)
	}
	return s
}

// unquote undoes git's quoting of a path with unusual characters.
func unquote(name string) string {
	if plain, err := strconv.Unquote(name); err == nil {
		return plain
	}
	return name
}

func (c *Change) git(args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("git", args...)
	cmd.Dir = c.dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
