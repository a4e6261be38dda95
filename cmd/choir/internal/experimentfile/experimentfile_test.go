package experimentfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/config/setting"
	"choir.example/internal/config/yamlfile"
	"choir.example/simulate"
)

// An error names the flag or the line of the file that set the invalid value. It does not blame
// flags that set other keys or a valid value.
func TestErrorsNameFlagOrLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.yaml")
	if err := os.WriteFile(path,
		[]byte("architecture: {name: mlp}\nlocal:\n  batch: -1\n  optimiser:\n    kind: adma\n"),
		0o600); err != nil {
		t.Fatal(err)
	}
	batch := setting.Errorf("local.batch", " of -1, want 1 to 65536")
	kind := setting.At("local.optimiser.kind", errors.New(`local: optimiser "adma"`))
	for _, c := range []struct {
		experiment string
		cause      error
		changes    []Override
		want       string
	}{
		{path, batch, nil, "FILE:3"},
		{path, batch, []Override{{"--set", "local.batch=-1"}}, "--set local.batch=-1"},
		{path, batch, []Override{{"--set", "local.batch=-2"}, {"--grid", "local.batch=-1"}},
			"--grid local.batch=-1"},
		{path, batch, []Override{{"--list", "local={batch: -1}"}}, "--list local={batch: -1}"},
		{path, batch, []Override{{"--set", "local.epochs=1"}, {"--set", "data.name=-1"}}, "FILE:3"},
		{path, kind, nil, "FILE:5"},
		{path, kind, []Override{{"--set", "local.optimiser.kind=adma"}},
			"--set local.optimiser.kind=adma"},
		{path, kind, []Override{{"--set", "local.optimiser.momentum=0.5"}}, "FILE:5"},
		{path, setting.Errorf("local.optimiser.beta1", " -0.5, want above 0"), nil, "FILE:4"},
		{path, setting.Errorf("local.optimiser.beta1", " -0.5, want above 0"),
			[]Override{{"--set", "local.optimiser.beta1=-.50"}},
			"--set local.optimiser.beta1=-.50"},
		{path, setting.Errorf("rounds", ": -3, want 1 to 10"), []Override{{"--set", "rounds=-3"}},
			"--set rounds=-3"},
		{"quick", batch, []Override{{"--set", "local.batch=-1"}}, "--set local.batch=-1"},
		{"quick", batch, nil, ""},
		{path, errors.New("round 3: the loss is 20000"), []Override{{"--set", "rounds=3"}}, ""},
	} {
		e := &Source{c.experiment, c.changes}
		cause := fmt.Errorf("experiment x: %w", c.cause)
		want := cause.Error()
		if c.want != "" {
			want = strings.Replace(c.want, "FILE", path, 1) + ": " + want
		}
		if got := e.Explain(cause).Error(); got != want {
			t.Errorf("%v: %s, want %s", c.changes, got, want)
		}
	}
}

// A section whose values are all zero is rejected if that would mean the default, whether it comes
// from a file or from several flags.
func TestSectionOfZerosIsRefused(t *testing.T) {
	const want = "fleet.availability: 0 is not allowed, because it would be replaced by the " +
		"default, nodes that are always available; " +
		"omit the key to use the default, or use a value greater than 0"
	for text, refused := range map[string]bool{
		"{}": false, "{day: 0, night: 0.8}": false, "{night: 0.8, day: 0}": false, "{day: 0}": true,
		"{day: 0, night: 0}": true,
	} {
		var x simulate.Experiment
		err := yamlfile.Decode("x.yaml", []byte("fleet: {availability: "+text+"}"), &x)
		if refused && (err == nil || err.Error() != "x.yaml:1: "+want) || !refused && err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	night := []byte("architecture: {name: mlp}\nfleet: {availability: {night: 0.5}}")
	path := filepath.Join(t.TempDir(), "night.yaml")
	if err := os.WriteFile(path, night, 0o600); err != nil {
		t.Fatal(err)
	}
	for set, refused := range map[string]bool{
		"fleet.availability.day=0": false, "fleet.availability.night=0": true,
		"fleet.availability.night=0 fleet.availability.day=0.1": false,
		"fleet.availability.day=0.1 fleet.availability.night=0": false,
		"fleet.availability={night: 0, day: 0}":                 true,
	} {
		f := Flags{Experiment: path, Set: []string{set}}
		if !strings.Contains(set, "{") {
			f.Set = strings.Fields(set)
		}
		if _, err := f.Read(); refused && (err == nil || err.Error() != "--set "+want) ||
			!refused && err != nil {
			t.Errorf("%s: %v", set, err)
		}
	}
}
