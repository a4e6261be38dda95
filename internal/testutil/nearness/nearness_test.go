package nearness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A checkout is a git repository with a small module. Nothing compiles its files.
type checkout struct {
	t   *testing.T
	dir string
}

// newCheckout commits each file separately, so that history does not relate them.
func newCheckout(t *testing.T, namesAndTexts ...string) checkout {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	c := checkout{t, t.TempDir()}
	c.git("init")
	c.commit("go.mod", "module m\n")
	for i := 0; i < len(namesAndTexts); i += 2 {
		c.commit(namesAndTexts[i : i+2]...)
	}
	return c
}

func (c checkout) git(args ...string) string {
	c.t.Helper()
	identity := []string{"-c", "user.name=test", "-c", "user.email=test@example.com"}
	out, err := (&Change{dir: c.dir}).git(append(identity, args...)...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

func (c checkout) write(namesAndTexts ...string) {
	c.t.Helper()
	for i := 0; i < len(namesAndTexts); i += 2 {
		name := filepath.Join(c.dir, namesAndTexts[i])
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			c.t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(namesAndTexts[i+1]), 0o644); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c checkout) commit(namesAndTexts ...string) {
	c.t.Helper()
	c.write(namesAndTexts...)
	c.git("add", "-A")
	c.git("commit", "-m", "Edit")
}

func (c checkout) change() *Change {
	c.t.Helper()
	change, err := Since(c.dir, "HEAD")
	if err != nil {
		c.t.Fatal(err)
	}
	return change
}

// wantOrder checks that the scores of the files fall, and that the last one has none.
func (c checkout) wantOrder(files ...string) {
	c.t.Helper()
	scores, err := c.change().Scores(files)
	if err != nil {
		c.t.Fatal(err)
	}
	for i := 1; i < len(files); i++ {
		if scores[files[i-1]] <= scores[files[i]] {
			c.t.Errorf("%s is not nearer than %s: %v", files[i-1], files[i], scores)
		}
	}
	if last := files[len(files)-1]; scores[last] != 0 {
		c.t.Errorf("%s has the score %v, want 0", last, scores[last])
	}
}

func TestNearnessFollowsPackages(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t,
		"a/sum.go", "package a", "a/sum_test.go", "package a", "a/mean_test.go", "package a",
		"b/b.go", `package b; import "m/a"`, "b/b_test.go", "package b",
		"c/c.go", `package c; import "m/b"`, "c/c_test.go", "package c")
	c.write("a/sum.go", "package a\n", "d/new_test.go", "package d")
	c.wantOrder("d/new_test.go", "a/sum_test.go", "a/mean_test.go", "b/b_test.go", "c/c_test.go")
}

func TestNearnessFindsTestsInASharedBinary(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t,
		"p/a/a.go", "package a", "p/a/page.html", "old", "p/a_test.go", `package p; import "m/p/a"`,
		"p/b/b.go", "package b", "p/b_test.go", `package p; import "m/p/b"`,
		"q/q_test.go", "package q")
	c.write("p/a/page.html", "new")
	c.wantOrder("p/a_test.go", "p/b_test.go", "q/q_test.go")
}

func TestNearnessFollowsHistoryThroughRenames(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t, "a/a.go", "package a\n", "other.txtar", "other")
	c.commit("a/a.go", "package a\nvar x = 1\n", "x.txtar", "checks x")
	c.commit("a/a.go", "package a\nvar x = 1\nvar y = 1\n", "y.txtar", "checks y")
	c.git("mv", "a", "b")
	c.git("mv", "x.txtar", "ü x.txtar")
	c.commit()

	c.write("b/a.go", "package a\nvar x = 2\nvar y = 1\n")
	c.wantOrder("ü x.txtar", "y.txtar", "other.txtar")
	c.write("b/a.go", "package a\nvar x = 1\n")
	c.wantOrder("y.txtar", "ü x.txtar", "other.txtar")
}

func TestNearnessFindsMessagesNamesAndPages(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t, "a/a.go", "package a\n", "pages/guide.md", "old",
		"message.txtar", "stderr 'table has no rows'", "b/name_test.go", "package b; var _ = maxRows",
		"b/page_test.go", `package b; var _ = "../pages/guide.md"`, "other.txtar", "exec choir help")
	c.write("a/a.go", "package a\nvar _ = \"the table has no rows\"\n")
	c.wantOrder("message.txtar", "b/name_test.go")
	c.write("a/a.go", "package a\nvar maxRows = 1\n")
	c.wantOrder("b/name_test.go", "message.txtar")
	c.write("a/a.go", "package a\n", "pages/guide.md", "exec choir help")
	c.wantOrder("b/page_test.go", "other.txtar")
}

func TestChangeKnowsItsLines(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t, "ü a", "1\n2\n3\n4\n5\n6\n", "empty", "", "gone", "1\n", "image", "\x00")
	c.write("ü a", "1\nb\n3\n4\n6\n", "empty", "1\n", "image", "\x00\x01", "new", "1\n2\n")
	c.git("rm", "gone")
	change := c.change()
	for lines, want := range map[[2]int]bool{
		{1, 1}: false, {1, 2}: true, {2, 3}: true, {3, 4}: false, {4, 5}: true, {5, 5}: false,
	} {
		if got := change.Touches("ü a", lines[0], lines[1]); got != want {
			t.Errorf("touches the lines %v: %v, want %v", lines, got, want)
		}
	}
	if !change.Touches("new", 2, 2) {
		t.Error("the untracked file is not part of the change")
	}
	if _, err := change.Scores(nil); err != nil {
		t.Errorf("with an empty, a deleted and a binary file: %v", err)
	}
	if _, err := Since(c.dir, "typo"); err == nil || !strings.Contains(err.Error(), "typo") {
		t.Errorf("with an unknown commit: %v", err)
	}
}
