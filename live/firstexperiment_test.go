//go:build linux

package live_test

import (
	"regexp"
	"strconv"
	"testing"
)

// checkFirstExperiment checks the conclusions that docs/tutorials/first-experiment.md draws from
// its output.
func checkFirstExperiment(t *testing.T, _ *site, output string) {
	accuracy := map[string]float64{}
	setup := regexp.MustCompile(`(?m)^mine \w+=(\w+) +3 +(\S+)`)
	for _, m := range setup.FindAllStringSubmatch(output, -1) {
		accuracy[m[1]], _ = strconv.ParseFloat(m[2], 64)
	}
	if len(accuracy) != 5 || accuracy["scaffold"] <= max(accuracy["fedavg"], accuracy["fedadam"]) {
		t.Errorf("accuracies %v, want five, and scaffold ahead of the other strategies", accuracy)
	}
	if accuracy["mean"] >= .7 || accuracy["median"] <= .87 {
		t.Errorf("under attack the mean has %v and the median %v", accuracy["mean"], accuracy["median"])
	}
	digests := regexp.MustCompile(`(?m)^model [0-9a-f]{64}$`).FindAllString(output, -1)
	if len(digests) != 2 || digests[0] != digests[1] {
		t.Errorf("the two fidelities print %q, want one digest twice", digests)
	}
}
