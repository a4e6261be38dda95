package main

import (
	"io/fs"
	"os"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"choir.example/internal/testutil/tier"
)

func readFile(t *testing.T, tree fs.FS, name string) string {
	t.Helper()
	text, err := fs.ReadFile(tree, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// No test bypasses the tiers, each suite is run by a stage of the right tier, and the tests of
// every other module are run by some stage. .ci/run runs every file in the stages' directories.
func TestEveryTestBelongsToATier(t *testing.T) {
	repository := os.DirFS("../../..")
	tests, err := scan(repository)
	if err != nil {
		t.Fatal(err)
	}
	stages := map[tier.Tier]string{}
	groups := map[string]tier.Tier{"ci": tier.CI, "full": tier.Full, "studies": tier.Full}
	for group, level := range groups {
		files, _ := fs.Glob(repository, ".ci/stages/"+group+"/*")
		for _, name := range files {
			stages[level] += readFile(t, repository, name)
		}
	}
	for _, s := range tier.Suites() {
		call := regexp.MustCompile(`(?m)^[^#\n]*\brun(tests|_suite|_alone) (unit\+)?` +
			string(s) + `\b`)
		if !call.MatchString(stages[s.Tier()]) {
			t.Errorf("no stage of the tier %s runs the suite %s", s.Tier(), s)
		}
		if !slices.ContainsFunc(tests, func(t test) bool { return slices.Contains(t.suites, s) }) {
			t.Errorf("the suite %s has no test", s)
		}
	}
	err = fs.WalkDir(repository, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && ignored(name) {
			return fs.SkipDir
		}
		if strings.HasSuffix(name, "/go.mod") {
			call := regexp.MustCompile(`\brun_module ` + path.Dir(name) + `[\s;]`)
			if !call.MatchString(stages[tier.CI] + stages[tier.Full]) {
				t.Errorf("no stage runs the tests of the module %s", path.Dir(name))
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func scanText(text string) ([]test, error) {
	return scan(fstest.MapFS{"a/a_test.go": {Data: []byte(text)}})
}

func TestScanFindsSuites(t *testing.T) {
	got, err := scanText(`package a
		func TestUnit(t *testing.T) { _ = tier.Size(3) /* tier.Long */ }
		func TestBoth(t *testing.T) {
			tier.MLflow.Require(t)
			t.Run("more", func(t *testing.T) { helper(tier.Soak, tier.Soak) })
		}
		func TestSweep(t *testing.T) {
			_ = tier.Soak.Size(1, 9)
			t.Run("more", func(t *testing.T) { tier.Python.Require(t) })
			runScripts(t, "unit")
		}
		func Example_compiled() {}
		func Example_run() {
			// Output: 1
		}`)
	want := []test{
		{pkg: "./a", name: "TestUnit", file: "a/a_test.go", first: 2, last: 2},
		{pkg: "./a", name: "TestBoth", file: "a/a_test.go", first: 3, last: 6,
			suites: []tier.Suite{"mlflow", "soak"}, required: "mlflow"},
		{pkg: "./a", name: "TestSweep", file: "a/a_test.go", first: 7, last: 11,
			suites: []tier.Suite{"soak", "python"}, scripts: "unit"},
		{pkg: "./a", name: "Example_run", file: "a/a_test.go", first: 13, last: 15},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
}

func TestScanRejectsTestsOutsideTheTiers(t *testing.T) {
	for text, want := range map[string]string{
		`package a; var big = flag.Bool("big", false, "")`:            "flag.Bool may exclude the test",
		`package a; import tt "choir.example/internal/testutil/tier"`: "without an alias",
		`package a; func TestA(t *testing.T) { t.Skip() }`:            "t.Skip may exclude the test",
		`package a; func (s *site) f() { s.t.Skipf("") }`:             "t.Skipf may exclude the test",
		`package a; func quick() bool { return testing.Short() }`:     "testing.Short may exclude the test",
		`package a; func f(t *testing.T) { tier.Long.Require(t) }`:    "outside of a test",
		"//go:build manual\n\npackage a; func TestA(t *testing.T) {}": "no test tier builds TestA",
	} {
		if _, err := scanText(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
