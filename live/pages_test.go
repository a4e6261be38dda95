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

// typeIn runs blocks of commands in one shell, and returns what they print.
func (s *site) typeIn(t *testing.T, name string, blocks []string) string {
	t.Helper()
	// Each block ends with a marker, so that a failure identifies its block. The daemons are
	// stopped with the shell's process group.
	script := "set -eu -o pipefail\n"
	for i, b := range blocks {
		script += s.move(b) + "\necho \"done $((" + strconv.Itoa(i+1) + ")) $(date +%s.%N)\"\n"
	}
	script += "\nkill $(jobs -p)\nwait\n"
	write(t, s.path(name+".sh"), script)
	p := spawn(t, name, s.dir, s.env(), "bash", name+".sh")
	if code := p.wait(t, tier.Timeout); code != 0 {
		t.Fatalf("%s ended with exit code %d", name, code)
	}
	return p.log.String()
}

// The README's first commands also appear in the quickstart, which continues through the second
// day.
func TestQuickstart(t *testing.T) {
	tier.Programs.Require(t)
	blocks := commandsOf(t, "tutorials/quickstart")
	for i, b := range blocks { // run choir up in the background instead of in a second terminal
		blocks[i] = strings.Replace(b, "choir up chain\n", "choir up chain &\n", 1)
	}
	opening, _, _ := strings.Cut(read(t, "../README.md"), "\n## ")
	for _, m := range block.FindAllStringSubmatch(opening, -1) {
		for line := range strings.Lines(m[1]) {
			command, _, _ := strings.Cut(line, "#")
			if !strings.Contains(strings.Join(blocks, ""), strings.TrimSpace(command)+"\n") {
				t.Errorf("the quickstart lacks the README's command %q", command)
			}
		}
	}
	blocks = append(blocks, `until choir job show returned | grep '^is judged on the newest' &&
		choir job list | grep resting; do sleep .2; done; choir model list`)
	s := newSite(t)
	said := s.typeIn(t, "quickstart", blocks)
	for want, times := range map[string]int{"Joining pays on these rows": 1, "\nprobability 0.": 1,
		"50 rows added, 0 replaced, 300 unchanged": 3, "3 of 3\n": 1, "begins its next run": 1} {
		if got := strings.Count(said, want); got < times {
			t.Errorf("the quickstart prints %q %d times, want %d", want, got, times)
		}
	}
	scored := strings.Split(read(t, s.path("orders", "chain", "scored.csv")), "\n")
	open := strings.Split(read(t, s.path("orders", "open-orders.csv")), "\n")
	if len(scored) != len(open) {
		t.Fatalf("%d lines are scored, of %d", len(scored), len(open))
	}
	for i := 1; i < len(open)-1; i++ {
		if !strings.HasPrefix(scored[i], open[i]+",0.") {
			t.Errorf("%q is scored as %q", open[i], scored[i])
		}
	}
	if _, err := os.Stat(s.path(".config", "choir")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the quickstart leaves a context in the home directory: %v", err)
	}
}

// The commands of docs/how-to/three-coordinators.md work as described.
func TestThreeCoordinators(t *testing.T) {
	tier.Programs.Require(t)
	s := newSite(t)
	said := s.follow(t, "how-to/three-coordinators")
	for _, want := range []string{`"model_name":"purchase"`, "coordinators signed the head",
		"1 example kept"} {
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
				s.t.Errorf("git would take up %s", strings.TrimSpace(name))
			}
		}
	}
}
