package yamlfile

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/simulate"
)

// In files and flags, an explicit 0 is rejected if it would select a non-zero default, and accepted
// if it really means 0.
func TestZeroIsRefusedWhereItMeansDefault(t *testing.T) {
	for key, want := range map[string]string{
		"local.learning_rate": "0.1", "strategy.tau": "set by the strategy",
		"partition.variance": "", "strategy.beta1": "",
		"compression.bits": "24", "evaluation.every": "1",
		"fleet.liars.scale": "which depends on the attack", "local.optimiser.momentum": "",
		"robust.radius": "the median in each round", "rounds": "",
		"fleet.availability.zones": "24", "fleet.least": "1",
		"partition.nodes": "10, or one node per distinct value",
		"robust.root":     "100, or all public rows of a job",
		"cohort.nodes":    "the number given by share, or else the whole fleet",
		"cohort.share": "the whole fleet (for McMahan's C = 0, one node per round, use cohort: " +
			"{nodes: 1})",
		"data.length": "which depends on the data set", "data.examples": "which depends on the data set",
		"data.features": "20",
		"data.classes":  "10", "data.users": "200",
		"fleet.dropout": "", "strategy.mu": "", "privacy.clip": "", "data.alpha": "",
		"target.accuracy": "", "fleet.liars.nodes": "",
	} {
		text := "0"
		for _, name := range slices.Backward(strings.Split(key, ".")) {
			text = "{" + name + ": " + text + "}"
		}
		var x, y simulate.Experiment
		file, set := Decode("x.yaml", []byte(text), &x), Set("--set", key+"=0", &y)
		if want == "" {
			if file != nil || set != nil {
				t.Errorf("%s: %v, %v", key, file, set)
			}
			continue
		}
		want = key + ": 0 is not allowed, because it would be replaced by the default, " +
			want + "; "
		if file == nil || set == nil || !strings.HasPrefix(file.Error(), "x.yaml:1: "+want) ||
			!strings.HasPrefix(set.Error(), "--set "+want) {
			t.Errorf("%s: %v, %v, want %s", key, file, set, want)
		}
	}
}

// Every built-in experiment is written without any zero that would be rejected when it is read
// back.
func TestBuiltinsAreReadAsTheyAreWritten(t *testing.T) {
	for _, b := range simulate.Builtins() {
		text, err := Encode(b.Experiment)
		if err != nil {
			t.Fatal(err)
		}
		var x simulate.Experiment
		if err := Decode(b.Name, text, &x); err != nil || !reflect.DeepEqual(x, b.Experiment) {
			t.Errorf("%s: %v: %+v, want %+v", b.Name, err, x, b.Experiment)
		}
	}
}
