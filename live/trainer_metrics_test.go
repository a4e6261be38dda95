//go:build linux

package live_test

import (
	"fmt"
	"regexp"
	"testing"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

// Nodes with 1, 2 and 3 examples report 3, 6 and 9, so the weighted mean is 42/6. In a masked job,
// these metrics stay on the nodes.
func TestTrainerSettingsAndMetrics(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	s := newSite(t)
	command, _ := python.Trainer(t, s.dir, "json", python.Reporter)
	s.bootstrap()
	for i := range 3 {
		name := fmt.Sprint("n", i+1)
		write(t, s.path(name+".yaml"), fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: 127.0.0.1:%s\n"+
			"health: 127.0.0.1:%s\ntrainer: {command: [%s, train.py], "+
			"settings: {partition-id: %d, num-partitions: 3}}\n",
			name, freeport.Port(t), freeport.Port(t), command[0], i))
		s.enrol(name)
	}
	lacks := func(out string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			// whole words only, because a digest may contain "f1"
			if regexp.MustCompile(`\b` + text + `\b`).MatchString(out) {
				t.Errorf("%q is in:\n%s", text, out)
			}
		}
	}
	job := external + "rounds: 2\ngoal: 3\nsettings: {factor: 3, on: true, off: false, text: \"3\"}\n"
	s.submitText("masked", job+"privacy: {updates: masked, hide_among: 2, colluders: 0}\n")
	lacks(s.prints("job watch masked", "loss 0.250 before the round", "release 1"), "f1", "accuracy")
	s.prints("job show masked", "its custom metrics stay on the nodes")
	lacks(s.prints("node status --config n1.yaml"), "f1", "changed after it announced them")

	s.submitText("plain", job, "--unmask")
	lacks(s.prints("job watch plain", "release 1", "by the trainers: f1 7.000",
		"loss 0.250 before the round; trainers: f1 7.000, nodes of 3.000, train.round -2.000"),
		"accuracy", "alone")
	s.prints("job show plain --rounds", `{"factor":3,"off":false,"on":true,"text":"3"}`,
		"up to 64 custom metrics", "train.round -1.000")
	s.prints("job show plain -o json", `"f1":7`, `"train.round":-2`)
	s.prints("node status --config n1.yaml", "metrics alone, f1, nodes of, train.round are sent to",
		`"bad\nname" were dropped`)
	s.exact("plain")
}
