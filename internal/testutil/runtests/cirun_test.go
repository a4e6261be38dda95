package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A checkout is a git repository with the real .ci/run and four short stages: a in ci, b and c in
// full, and d in studies. Each stage runs the script with its name in the cache, if there is one.
type checkout struct {
	t          *testing.T
	dir, cache string
}

func newCheckout(t *testing.T) checkout {
	c := checkout{t, t.TempDir(), t.TempDir()}
	if err := os.CopyFS(filepath.Join(c.dir, ".ci"), os.DirFS("../../../.ci")); err != nil {
		t.Fatal(err)
	}
	c.shell(0, `rm .ci/stages/*/*
		for name in ci/a full/b full/c studies/d; do
			echo 'touch "$cache/$stage"; step work bash "$cache/$stage"' >.ci/stages/$name
		done
		git init -q && git config user.name test && git config user.email test@example.com`)
	c.commit()
	return c
}

// shell runs a script, checks its exit code and returns its output.
func (c checkout) shell(code int, script string) string {
	c.t.Helper()
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = c.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"),
		"GIT_CONFIG_GLOBAL=" + os.DevNull, "CHOIR_CACHE=" + c.cache}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		c.t.Fatalf("%s: %v, want exit code %d\n%s", script, err, code, out)
	}
	return string(out)
}

// commit changes a file, and returns the new commit.
func (c checkout) commit() string {
	return strings.TrimSpace(c.shell(0,
		"echo x >>file; git add -A; git commit -qm Edit; git rev-parse --short=10 HEAD"))
}

func (c checkout) setStage(name, script string) {
	c.shell(0, fmt.Sprintf(`echo '%s' >"$CHOIR_CACHE/%s"`, script, name))
}

// run checks which stages .ci/run starts, and in which order.
func (c checkout) run(args string, code int, want string) string {
	c.t.Helper()
	out, got := c.shell(code, "bash .ci/run "+args), ""
	for _, step := range regexp.MustCompile(`CPU  (\w): work`).FindAllStringSubmatch(out, -1) {
		got += step[1]
	}
	if got != want {
		c.t.Fatalf(".ci/run %s ran %q, want %q\n%s", args, got, want, out)
	}
	return out
}

func (c checkout) wantLines(out string, patterns ...string) {
	c.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(out) {
			c.t.Errorf("no line matches %q:\n%s", pattern, out)
		}
	}
}

func TestReleaseCheckRunsTheStalestStagesFirst(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t)
	first := c.commit()
	c.run("b", 0, "b")
	c.commit()
	c.run("a", 0, "a")
	c.commit()
	c.wantLines(c.run("status", 0, ""),
		`b +\d+m\d\ds +`+first+" +stale by 2 commits", "c +- +- +never passed")
	c.wantLines(c.run("full --for 45m", 0, "cba"), "all passed .*")
	c.run("full --for 45m", 0, "")
	c.run("studies", 0, "d")
	c.run("studies", 0, "")
	c.run("studies --restart", 0, "d")
	if changes := c.shell(0, "git status --porcelain"); changes != "" {
		t.Errorf("the records are in the repository:\n%s", changes)
	}
}

func TestReleaseCheckPostponesStagesThatDoNotFit(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t)
	// Assigning to SECONDS moves bash's clock. In this copy, every stage takes 20 minutes.
	c.shell(0, `echo 'eval "real_$(declare -f record_pass)"
		record_pass() { SECONDS=$((SECONDS + 1200)); real_record_pass $1 1200; }' >.ci/lib/z.sh`)
	c.commit()
	c.run("full --for 1h", 0, "abc")
	c.commit()
	c.wantLines(c.run("full --for 55m", 3, "ab"), "c +20m00s .*", "incomplete .*")
	c.commit()
	c.run("full --for=55m", 3, "ca")
	c.wantLines(c.run("full --for 08m", 3, ""), "incomplete .*")

	c.shell(0, "rm .ci/lib/z.sh")
	c.setStage("a", "echo ok package \\(cached\\)")
	c.run("a b", 0, "ab")
	c.wantLines(c.run("status", 0, ""), "a +20m00s .*current", `b +\dm\d\ds .*current`)
	for _, args := range []string{"--for", "--for 45", "--for 0m", "--for -1m", "b"} {
		c.run("full "+args, 2, "")
	}
}

func TestCheckListsTheSlowestTests(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t)
	var log bytes.Buffer
	for _, e := range []event{
		{Action: "pass", Package: "m/p", Test: "TestQuick", Elapsed: 9.5},
		{Action: "pass", Package: "m/p", Test: "TestQuick/case", Elapsed: 9},
		{Action: "fail", Package: "m/p/q", Test: "TestScripts/slow", Elapsed: 12},
		{Action: "pass", Package: "m/p", Elapsed: 30},
	} {
		if err := json.NewEncoder(&log).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(c.cache, "events"), log.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	c.shell(0, `echo 'cp "$cache/events" "$results/tests.json"' >>.ci/stages/ci/a`)
	c.wantLines(c.run("full --for 1h", 0, "abc"),
		"slowest tests:\n  12s a: ./p/q TestScripts/slow\n  9s a: ./p TestQuick\n")
}

func TestReleaseCheckTrustsOnlyCompletePasses(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t)
	commit := c.commit()
	c.setStage("d", "echo SKIP TestA: no data; echo 0 passed, 0 failed, 1 skipped")
	c.run("studies", 0, "d")
	c.setStage("d", "echo SKIP TestA: no data; echo 1 passed, 0 failed, 1 skipped")
	c.run("studies", 0, "d")
	c.wantLines(c.run("studies", 0, ""), "  d: work: TestA: no data")

	c.setStage("d", "false")
	c.run("d", 1, "d")
	c.wantLines(c.run("status", 0, ""), "d .* "+commit+" +failed")
	c.setStage("d", "touch edited")
	c.run("studies", 3, "d")
	c.shell(0, "rm edited")
	c.setStage("d", "true")
	c.wantLines(c.run("status", 0, ""), "d .* "+commit+`\+ +stale.*`)

	c.shell(0, `echo damaged >"$CHOIR_CACHE/records/d"`)
	c.run("studies --for 1h", 0, "d")

	c.shell(0, `echo 'stepp typo true; step work true' >.ci/stages/studies/d`)
	c.run("studies", 1, "")
}
