package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/nearness"
	"choir.example/internal/testutil/tier"
)

// inChangedModule makes a module the working directory. Its package a has the given tests and a
// script, and has changed since the last commit.
func inChangedModule(t *testing.T, tests string) checkout {
	inModule(t, tests)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	c := checkout{t: t, dir: ".", cache: t.TempDir()}
	c.shell(0, `git init -q && git config user.name test && git config user.email test@example.com
		mkdir -p a/testdata/script/long && touch a/testdata/script/long/one.txtar`)
	c.commit()
	c.shell(0, "echo package a >a/a.go")
	return c
}

func (c checkout) checkChange(want error, args ...string) string {
	c.t.Helper()
	var out strings.Builder
	err := run(slices.Concat([]string{"-p", "1", "change"}, args, []string{"HEAD"}), &out)
	if !errors.Is(err, want) {
		c.t.Fatalf("the error is %v, want %v\n%s", err, want, &out)
	}
	return out.String()
}

func TestChangeRunsTheEditedScriptAndNoSweep(t *testing.T) {
	tier.Programs.Require(t)
	c := inChangedModule(t, `
		func TestUnit(t *testing.T) {}
		func TestSweep(t *testing.T) { tier.Soak.Require(t); t.Error("the sweep ran") }
		func TestScripts(t *testing.T) { tier.Long.Require(t); runScripts(t, "long") }
		func runScripts(t *testing.T, _ string) {
			t.Run("one", func(t *testing.T) { t.Error("one ran") })
			t.Run("two", func(t *testing.T) { t.Error("two ran") })
		}`)
	c.shell(0, "echo edit >a/testdata/script/long/two.txtar")
	c.wantLines(c.checkChange(errFailed), "--- FAIL: m/a TestScripts/two",
		"1 passed, 1 failed, 0 skipped")
}

func TestChangeRunsACostlyTestThatIsNear(t *testing.T) {
	tier.Programs.Require(t)
	c := inChangedModule(t, `
		func TestVariant(t *testing.T) { tier.Costly.Require(t); t.Error("wrong") }`)
	environment := strings.Join(os.Environ(), "\x00")
	if err := os.WriteFile(c.cache+"/costly", []byte(environment), 0o600); err != nil {
		t.Fatal(err)
	}
	c.wantLines(c.checkChange(errFailed, "-suites", c.cache), "--- FAIL: m/a TestVariant")
}

func TestChangeRunsTheCostlySubtestsOfAnEditedTest(t *testing.T) {
	tier.Programs.Require(t)
	c := inChangedModule(t, `
		func TestKinds(t *testing.T) {
			t.Run("rare", func(t *testing.T) { tier.Costly.Require(t); t.Log("wrong") })
		}`)
	c.shell(0, "sed -i.old s/t.Log/t.Error/ a/*_test.go && rm a/*.old")
	environment := strings.Join(os.Environ(), "\x00")
	if err := os.WriteFile(c.cache+"/costly", []byte(environment), 0o600); err != nil {
		t.Fatal(err)
	}
	c.wantLines(c.checkChange(errFailed, "-suites", c.cache), "--- FAIL: m/a TestKinds/rare")
}

func TestChangeRunsOnlyTheOfferedSuites(t *testing.T) {
	tier.Programs.Require(t)
	c := inChangedModule(t, `
		func TestUnit(t *testing.T) {}
		func TestTorch(t *testing.T) { tier.Python.Require(t); t.Error("size", tier.Size(1)) }`)
	c.wantLines(c.checkChange(nil), "left out: ./a TestTorch",
		"SKIP 1 tests, 0 of them edited, such as ./a TestTorch: the suite python needs its stage")

	environment := strings.Join(append(os.Environ(), "CHOIR_TEST_SIZE=7"), "\x00")
	if err := os.WriteFile(c.cache+"/python", []byte(environment), 0o600); err != nil {
		t.Fatal(err)
	}
	c.wantLines(c.checkChange(errFailed, "-suites", c.cache), ".* size 7",
		"repeat: CHOIR_TIER=ci .*CHOIR_TEST_SIZE=7 .*")
}

func TestChangeStopsAtTheBudgetOrAFailure(t *testing.T) {
	tier.Programs.Require(t)
	c := inChangedModule(t, `
		func TestNear(t *testing.T) { t.Error("wrong") }
		func TestJourney(t *testing.T) { tier.Long.Require(t) }`)
	c.shell(0, `echo './a TestJ* # a comment' >"$CHOIR_CACHE/always"`)
	always := "-always=" + c.cache + "/always"
	c.wantLines(c.checkChange(nil, always, "-budget=1s"), "1 passed, 0 failed, 1 skipped",
		"SKIP .* ./a TestNear: beyond the budget")
	c.wantLines(c.checkChange(errFailed, always), "0 passed, 1 failed, 1 skipped",
		"SKIP .* ./a TestJourney: a test failed before their turn")
}

func TestSlowerTestsNeedMoreEvidence(t *testing.T) {
	sweep := test{required: "soak"}
	long := test{required: "long"}
	script := test{required: "long", scripts: "long"}
	for _, row := range []struct {
		candidate
		want bool
	}{
		{candidate{score: nearness.Faint}, false},
		{candidate{score: nearness.Related}, true},
		{candidate{test: script}, false},
		{candidate{test: script, score: nearness.Faint}, true},
		{candidate{test: long, score: nearness.Related}, false},
		{candidate{test: long, score: nearness.Near}, true},
		{candidate{test: sweep, score: 10}, false},
		{candidate{test: sweep, edited: true}, true},
	} {
		if got := row.isWorthRunning(); got != row.want {
			t.Errorf("%+v: %v, want %v", row.candidate, got, row.want)
		}
	}
}

func TestBatchesKeepTheRanking(t *testing.T) {
	var ranked []candidate
	for i := range 12 {
		script := test{pkg: "./a", name: fmt.Sprint(i), required: "long", scripts: "long"}
		ranked = append(ranked, candidate{test: script})
	}
	ranked[2].pkg = "./b"
	ranked[3].required = "programs"
	ranked[11].always = true

	// The first wave is full after two links of 3 seconds, and nine scripts of 5 seconds.
	var got []string
	total := time.Duration(0)
	for _, b := range divide(ranked) {
		got = append(got, strings.Join(b.command(nil).tests, ""))
		total += b.expected
	}
	want := []string{"0145678", "2", "3", "11", "910"}
	if !slices.Equal(got, want) || total != 75*time.Second {
		t.Errorf("batches %q of %v, want %q of 75s", got, total, want)
	}
}

func TestTheTestsThatAlwaysRunExist(t *testing.T) {
	repository := os.DirFS("../../..")
	all, err := findCandidates(repository)
	if err != nil {
		t.Fatal(err)
	}
	if err := markAlways(all, readFile(t, repository, ".ci/always.txt")); err != nil {
		t.Error(err)
	}
	for _, c := range all {
		if c.always && c.required != "" && c.required.Tier() == tier.Full {
			t.Errorf("%s %s is too slow to run after every change", c.pkg, c.name)
		}
	}
	if err := markAlways(all, "./live TestRenamed"); err == nil {
		t.Error("an unknown test is accepted")
	}
}

func TestChangeFindsItsBase(t *testing.T) {
	tier.Programs.Require(t)
	c := newCheckout(t)
	c.shell(0, `echo 'echo "base $base"' >.ci/stages/short/change && git branch -M main`)
	want := func(args, commit string) {
		t.Helper()
		c.wantLines(c.run("change "+args, 0, ""), "base "+commit+`\w+`)
	}
	first := c.commit()
	second := c.commit()
	want("", first)
	c.shell(0, "touch untracked")
	want("", second)

	c.shell(0, "git switch -qc topic")
	third := c.commit()
	c.commit()
	c.shell(0, "git switch -q main && git commit -qm Later --allow-empty && git switch -q topic")
	want("", second)
	want("main", second)
	want(first, first)
	c.shell(0, "git branch pushed "+third+" && git branch -qu pushed")
	want("", third)

	for _, args := range []string{"change typo", "change main main", "quick"} {
		c.run(args, 2, "")
	}
}
