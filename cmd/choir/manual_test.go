package main

import (
	"os/exec"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// The manual page has every command, and man accepts it without warnings.
func TestManual(t *testing.T) {
	out, errs, code := choir(t, "manual")
	if code != exitOK || errs != "" {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	for _, leaf := range commands(t) {
		if !strings.Contains(out, "\n"+escapeRoff(leaf.Help)+"\n") {
			t.Errorf("the page does not explain %s", leaf.FullPath())
		}
	}
	holds(t, "the page", out, []string{".PP\nTrees:\n.TP\n.B " + escapeRoff("--trees")})
	man, err := exec.LookPath("man")
	if err != nil {
		tier.Unsupported(t, "the syntax is not checked: %v", err)
	}
	check := exec.Command(man, "--warnings", "--local-file", "-")
	check.Stdin = strings.NewReader(out)
	var said strings.Builder
	check.Stderr = &said
	if err := check.Run(); err != nil || said.Len() > 0 {
		t.Errorf("man does not understand it: %v\n%s", err, said.String())
	}
}
