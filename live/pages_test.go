//go:build linux

package live_test

import (
	"errors"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// block matches the code blocks of a page that are meant to be typed.
var block = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")

// commandsOf returns the command blocks of a page in docs.
func commandsOf(t *testing.T, page string) []string {
	t.Helper()
	text, err := os.ReadFile("../docs/" + page + ".md")
	if err != nil {
		t.Fatal(err)
	}
	var blocks []string
	for _, m := range block.FindAllStringSubmatch(string(text), -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) < 5 {
		t.Fatalf("%s has %d blocks of commands", page, len(blocks))
	}
	return blocks
}

// follow runs the commands of a page on free ports in one shell, and returns what they print.
func (s *site) follow(t *testing.T, page string) string {
	t.Helper()
	return s.typeIn(t, path.Base(page), commandsOf(t, page))
}

// endOfBlock matches the marker that typeIn prints after each block.
var endOfBlock = regexp.MustCompile(`done \d+ \d+\.\d{9}\n`)

// typeIn runs blocks of commands in one shell, and returns what they print.
func (s *site) typeIn(t *testing.T, name string, blocks []string) string {
	t.Helper()
	// Each block ends with a marker, so that a failure identifies its block. The daemons are
	// stopped with the shell's process group.
	script := "set -eu -o pipefail\n"
	for i, b := range blocks {
		script += s.move(b) + "\necho \"done $((" + strconv.Itoa(i+1) + ")) $(date +%s.%N)\"\n"
	}
	script += "\nfor job in $(jobs -p); do kill $job; done\nwait\n"
	write(t, s.path(name+".sh"), script)
	p := spawn(t, name, s.dir, s.env(), "bash", name+".sh")
	if code := p.wait(t, max(s.patience, tier.Timeout)); code != 0 {
		t.Fatalf("%s ended with exit code %d", name, code)
	}
	return p.log.String()
}

// The commands of docs/how-to/three-coordinators.md work as described.
func TestThreeCoordinators(t *testing.T) {
	tier.Guides.Require(t)
	s := newSite(t)
	said := s.follow(t, "how-to/three-coordinators")
	for _, want := range []string{`"model_name":"purchase"`, "coordinators signed the log head",
		"1 example stored"} {
		if !strings.Contains(said, want) {
			t.Errorf("the guide never prints %q", want)
		}
	}
	// All files are in the working directory, so a second federation does not interfere with the
	// first.
	if _, err := os.Stat(s.path(".config", "choir")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the guide leaves a context in the home directory: %v", err)
	}
	s.nothingSecretForGit()
}

// nothingSecretForGit checks that git ignores all keys, tokens, passphrases and data in the site's
// directory.
func (s *site) nothingSecretForGit() {
	s.t.Helper()
	for _, args := range [][]string{{"init", "--quiet"}, {"add", "--all", "--dry-run"}} {
		out, errs, code := run(s.dir, s.env(), "", append([]string{"git"}, args...)...)
		if code != 0 {
			s.t.Fatalf("git %v: exit %d\n%s", args, code, errs)
		}
		for name := range strings.Lines(out) {
			if secret := regexp.MustCompile(`\.key'|\.token'|passphrase|'context/|'[cn]\d+/`).FindString(name); secret != "" {
				s.t.Errorf("git would add %s", strings.TrimSpace(name))
			}
		}
	}
}
