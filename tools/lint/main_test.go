package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestLintFailsOnFindingsOfBothPrograms(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "lint")
	if out, err := exec.Command("go", "build", "-o", binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	lint := func(args ...string) (string, error) {
		cmd := exec.Command(binary, append(args, "./testdata/faulty")...)
		cmd.Env = append(os.Environ(), "GOARCH=amd64")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, _ := lint()
	for _, check := range []string{"copylocks", "asmdecl", "printf", "U1000"} {
		if !strings.Contains(out, "("+check+")") {
			t.Errorf("no finding of %s:\n%s", check, out)
		}
	}
	if out, err := lint("-checks", "copylocks"); err == nil {
		t.Errorf("a finding of go vet alone does not fail:\n%s", out)
	}
}
