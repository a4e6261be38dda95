package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/testutil/testseed"
)

// choir runs a command line in this process.
func choir(t *testing.T, args ...string) (out, errs string, code int) {
	t.Helper()
	var o, e bytes.Buffer
	code = run(testseed.Context(t), args, &cli.Terminal{Out: &o, Err: &e})
	return o.String(), e.String(), code
}

func TestExitCodesOfWrongUsage(t *testing.T) {
	full := t.TempDir()
	if err := os.WriteFile(filepath.Join(full, "something"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args string
		code int
		err  string // expected in standard error
	}{
		{"demo --coordinators 2", exitUsage, "add --no-kill"},
		{"demo --coordinators 1", exitUsage, "add --no-kill"},
		{"demo --coordinators 0", exitUsage, "expected 1 to 7"},
		{"demo --nodes 1", exitUsage, "use two nodes"},
		{"demo --nodes 0", exitUsage, "expected 1 to 100"},
		{"demo --masked --nodes 2", exitUsage, "secure aggregation requires at least 3"},
		{"demo --nodes -1", exitUsage, "--nodes is -1; expected 1 to 100"},
		{"demo --nodes=-1", exitUsage, "--nodes is -1; expected 1 to 100"},
		{"demo --no-kill -1", exitUsage, "--no-kill"},
		{"demo -- -1", exitUsage, "-1"},
		{"demo --rounds 0", exitUsage, "expected 1 to 1000"},
		{"demo --rounds many", exitUsage, "--rounds"},
		{"demo --seed -1", exitUsage, "--seed"},
		{"demo -o xml", exitUsage, "table"},
		{"demo --keep " + full, exitFail, "choose a directory that is empty or does not exist"},
		{"demo --keep " + filepath.Join(full, "something", "below"), exitFail, "not a directory"},
		{"sing", exitUsage, "hint:"},
		{"--help", exitOK, ""},
		{"", exitOK, ""},
		{"demo --help", exitOK, ""},
	} {
		t.Run(test.args, func(t *testing.T) {
			out, errs, code := choir(t, strings.Fields(test.args)...)
			if code != test.code {
				t.Errorf("exit code %d, want %d", code, test.code)
			}
			if !strings.Contains(errs, test.err) {
				t.Errorf("it says %q, want something with %q", errs, test.err)
			}
			if test.code == exitOK && (out == "" || errs != "") || test.code != exitOK &&
				!strings.Contains(errs, "choir: error: ") {
				t.Errorf("standard output %q, standard error %q", out, errs)
			}
		})
	}
}
