//go:build linux

package live_test

import (
	"regexp"
	"strconv"
	"testing"

	"choir.example/internal/testutil/tier"
)

// The commands in docs/tutorials/first-experiment.md work, and their output matches the page.
func TestFirstExperiment(t *testing.T) {
	tier.Programs.Require(t)
	s := newSite(t)
	script := "set -eu\n"
	page := read(t, "../docs/tutorials/first-experiment.md")
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		script += m[1]
	}
	env := append(s.env(), "TMPDIR="+t.TempDir())
	p := spawn(t, "experiment", s.dir, env, "bash", "-c", script)
	if code := p.wait(t, tier.Timeout); code != 0 {
		t.Fatalf("the commands ended with exit code %d", code)
	}
	said := p.log.String()

	accuracy := map[string]float64{}
	setup := regexp.MustCompile(`(?m)^mine \w+=(\w+) +3 +(\S+)`)
	for _, m := range setup.FindAllStringSubmatch(said, -1) {
		accuracy[m[1]], _ = strconv.ParseFloat(m[2], 64)
	}
	if len(accuracy) != 5 || accuracy["scaffold"] <= max(accuracy["fedavg"], accuracy["fedadam"]) {
		t.Errorf("accuracies %v, want five, and scaffold ahead of the other strategies", accuracy)
	}
	if accuracy["mean"] >= .7 || accuracy["median"] <= .87 {
		t.Errorf("under attack the mean has %v and the median %v", accuracy["mean"], accuracy["median"])
	}
	digests := regexp.MustCompile(`(?m)^model [0-9a-f]{64}$`).FindAllString(said, -1)
	if len(digests) != 2 || digests[0] != digests[1] {
		t.Errorf("the two fidelities print %q, want one digest twice", digests)
	}
}
