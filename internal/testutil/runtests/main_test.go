package main

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"choir.example/internal/testutil/tier"
)

// inModule creates a module with one test file and makes it the working directory.
func inModule(t *testing.T, tests string) {
	t.Helper()
	dir := t.TempDir()
	err := errors.Join(os.CopyFS(dir+"/internal/testutil/tier", os.DirFS("../tier")),
		os.CopyFS(dir, fstest.MapFS{
			"go.mod": {Data: []byte("module m\n\ngo 1.26\n")},
			"a/a_test.go": {Data: []byte(
				`package a; import ("testing"; "m/internal/testutil/tier");` + tests)},
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
}

func wantFailure(t *testing.T, selection string, texts ...string) string {
	t.Helper()
	var out strings.Builder
	if err := run([]string{selection, "-vet=off", "./a"}, &out); !errors.Is(err, errFailed) {
		t.Errorf("the error is %v, want %v", err, errFailed)
	}
	for _, text := range texts {
		if !strings.Contains(out.String(), text) {
			t.Errorf("the report lacks %q:\n%s", text, &out)
		}
	}
	return out.String()
}

func TestReportEndsWithACommandThatRepeatsTheFailure(t *testing.T) {
	tier.Long.Require(t)
	inModule(t, `
		func TestUnit(t *testing.T)  { t.Error("another tier") }
		func TestGood(t *testing.T)  { tier.Long.Require(t) }
		func TestRoot(t *testing.T) {
			tier.Long.Require(t)
			t.Cleanup(func() { t.Log("stopped") })
			tier.Unsupported(t, "needs\nroot")
		}
		func TestLater(t *testing.T) { tier.Soak.Require(t); tier.Long.Require(t) }
		func TestWrong(t *testing.T) {
			tier.Long.Require(t)
			t.Run("it's (1)", func(t *testing.T) { t.Error("size", tier.Size(1)) })
		}`)
	t.Setenv("CHOIR_TEST_SIZE", "7")
	report := wantFailure(t, "long", "1 passed, 2 failed, 1 skipped", "SKIP m/a TestRoot: ",
		"needs root", "suites from two tiers", "--- FAIL: m/a TestWrong/it's_(1)", "size 7")

	wantFailure(t, "unit+long", "1 passed, 2 failed, 1 skipped", "another tier", "size 7")

	t.Setenv("CHOIR_TEST_SIZE", "")
	out, err := exec.Command("sh", "-c", strings.TrimPrefix(lastLine(report), "repeat: ")).Output()
	if err == nil || !regexp.MustCompile(`(?s)^--- FAIL: TestWrong.*size 7`).Match(out) {
		t.Errorf("%s: %v\n%s", lastLine(report), err, out)
	}
}

func TestReportExplainsBrokenPackages(t *testing.T) {
	tier.Long.Require(t)
	const long = `func TestA(t *testing.T) { tier.Long.Require(t); `
	for want, tests := range map[string]string{
		"undefined: typo": long + `typo() }`,
		"panic: crash":    long + `go panic("crash"); select {} }`,
		"did not run":     long + `}; func TestMain(*testing.M) {}`,
	} {
		t.Run(want, func(t *testing.T) {
			inModule(t, tests)
			wantFailure(t, "long", want, "repeat: ")
		})
	}
}

func TestASuiteRefusesRun(t *testing.T) {
	for _, args := range [][]string{{"-run", "TestA"}, {"-run=TestA"}} {
		if _, err := plan("long", args); err == nil || !strings.Contains(err.Error(), "CHOIR_TIER=ci") {
			t.Errorf("%q: %v", args, err)
		}
	}
}
