package jobfile

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// statusOf returns what the coordinators report about a job that was submitted as s.
func statusOf(s *Submission) *choirv1.JobStatus {
	spec := proto.CloneOf(s.Spec)
	if s.FitDuration {
		spec.LongestMs = 1
	}
	return &choirv1.JobStatus{Spec: spec, Keys: s.Keys, KeepReleases: s.Routine.KeepReleases}
}

// updated returns the update of a job by the file at path, and the printed notes.
func updated(
	t *testing.T, present *choirv1.JobStatus, path string, to federation,
) (*Submission, string) {
	t.Helper()
	var stderr strings.Builder
	s, err := Read(path, Overrides{}, io.Discard)
	if err == nil {
		err = s.resolveUpdate(t.Context(), to, present, &stderr)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s, stderr.String()
}

// changedKeys returns the keys that differ between two specifications, separated by spaces.
func changedKeys(t *testing.T, from, to *choirv1.JobSpec) string {
	t.Helper()
	changes, err := job.SettingsChanges(from, to)
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	for _, c := range changes {
		keys = append(keys, c.Key)
	}
	return strings.Join(keys, " ")
}

// namesOtherKeys reports whether an update's note names more than that the job stays plain.
func namesOtherKeys(note string) bool {
	return note != "" && !strings.Contains(note, "others: privacy.updates;")
}

// These edits give the job that choir job submit would make of the new file.
func TestRemovedKeysAndDependentKeysGetTodaysDefaults(t *testing.T) {
	const devices = "population: devices\nprivacy: {updates: plain}\n"
	for _, keys := range []string{boosted, logistic, "personalise: false", "gate_answers: false",
		"duration: 1m", "canary: 10%", "stop_early: {patience: 0}", "robust: {rule: median}", noCodec,
		"compression: {bits: 8}", "privacy: {updates: masked}", devices, "protocol: 8",
		"privacy: {updates: masked, hide_among: 5}\ngoal: 7"} {
		for _, both := range []string{"", "rounds: 7\n"} {
			for _, files := range [][2]string{{both + keys, both}, {both, both + keys}} {
				if strings.Contains(files[0], "masked") {
					continue // the job keeps its masks
				}
				before, _, _ := submitted(t, files[0], current)
				want, _, _ := submitted(t, files[1], current)
				got, note := updated(t, statusOf(before), jobFile(t, files[1]), current)
				if !proto.Equal(got.Spec, want.Spec) || got.FitDuration != want.FitDuration ||
					namesOtherKeys(note) {
					t.Errorf("from %q to %q: %s differ; %s", files[0], files[1],
						changedKeys(t, want.Spec, got.Spec), note)
				}
			}
		}
	}
}

func TestAnUpdateKeepsTheOtherKeys(t *testing.T) {
	for _, c := range []struct{ before, after, changed string }{
		{"", "", ""},
		{"", "local: {epochs: 2}", "local.epochs"},
		{"", "rounds: 7", "rounds"},
		{"rounds: 7", "", "rounds stop_early.patience stop_early.min_gain release"},
		{"", "architecture: {name: wide-deep, hidden: [8]}", "architecture.hidden"},
		{"", "architecture: {name: wide-deep}", ""},
		{"", "strategy: {name: fedadam}", "strategy.name strategy.momentum"},
		{"", "local: {steps: 5}", "local.epochs local.steps"},
		{"local: {epochs: 2}", "", "local.epochs"},
		{boosted, boosted + "privacy: {updates: masked}",
			"architecture.leaf_rows privacy.updates minimum_cohort"},
	} {
		before, _, _ := submitted(t, c.before, current)
		got, _ := updated(t, statusOf(before), jobFile(t, c.after), current)
		if changed := changedKeys(t, before.Spec, got.Spec); changed != c.changed {
			t.Errorf("%+v: changed %s", c, changed)
		}
	}
}

// A job without stored keys may have had other defaults. Each case sets them explicitly.
func TestAJobWithoutStoredKeysKeepsAndNamesItsValues(t *testing.T) {
	const private = "privacy: {protect: example, epsilon: 3"
	for _, c := range []struct{ then, now, named string }{
		{"", "", ""},
		{"architecture: {name: mlp, hidden: [32]}\n" + noCodec, "", "architecture.name"},
		{"personalise: false\ngate_answers: false", "", "personalise, gate_answers"},
		{"duration: 1m", "", "duration"},
		{"duration: 30s", "", ""},
		{boosted + exactHistograms + "inputs: bins", boosted, "inputs, compression.histograms"},
		{private + ", clipping: plain}", private + "}", "privacy.clipping"},
	} {
		before, _, _ := submitted(t, c.then, current)
		before.Spec.Protocol = 3
		present := statusOf(before)
		present.Keys = nil
		got, note := updated(t, present, jobFile(t, c.now), current)
		got.Spec.Protocol = 3 // coordinators treat all versions up to the floor as equal
		if !proto.Equal(got.Spec, before.Spec) || got.FitDuration != before.FitDuration ||
			!strings.Contains(note, c.named) || namesOtherKeys(note) != (c.named != "") {
			t.Errorf("%+v: changed %s; %s", c, changedKeys(t, before.Spec, got.Spec), note)
		}
		got, _ = updated(t, present, jobFile(t, "seed: 1\n"+c.now), current)
		if changed := changedKeys(t, before.Spec, got.Spec); changed != "seed" || got.Spec.Protocol != 7 {
			t.Errorf("%+v with a seed: changed %s in protocol %d", c, changed, got.Spec.Protocol)
		}
	}
}

func TestANewKindOfColumnGetsItsDefaults(t *testing.T) {
	before, _, _ := submitted(t, "", current)
	path := jobFile(t, "")
	schema := filepath.Join(filepath.Dir(path), "toy.yaml")
	text, err := os.ReadFile(schema)
	if err != nil {
		t.Fatal(err)
	}
	write(t, schema, string(text)+"  - {name: item, kind: id, min: 1, max: 600}\n")
	want, err := Read(path, Overrides{}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := updated(t, statusOf(before), path, current)
	if !proto.Equal(got.Spec, want.Spec) || want.Spec.Rounds == before.Spec.Rounds {
		t.Errorf("%s differ from a new job", changedKeys(t, want.Spec, got.Spec))
	}
}

func TestACohortOfOneStaysOnlyWithOneNode(t *testing.T) {
	before, _, _ := submitted(t, "minimum_cohort: 1", current)
	for _, keys := range [][]string{before.Keys, nil} {
		for nodes, want := range map[uint32]uint32{1: 1, 2: 2, 5: 2} {
			present := &choirv1.JobStatus{Spec: before.Spec, Keys: keys}
			got, _ := updated(t, present, jobFile(t, ""), federation{nodes: nodes})
			if got.Spec.MinimumCohort != want {
				t.Errorf("%d nodes, keys %v: minimum cohort %d", nodes, keys, got.Spec.MinimumCohort)
			}
		}
	}
}

func TestAJobWithUnboundedCountsGetsBoundsOnRequest(t *testing.T) {
	const keys = boosted + "population: devices\nprivacy: {updates: plain}\n"
	before, settings, _ := submitted(t, keys+"protocol: 5", current)
	if !settings.BoundedCounts {
		t.Fatal("a new job has no bounds")
	}
	settings.BoundedCounts = false
	before.Spec.Algorithm, _ = jobspec.Encode(settings)
	for added, want := range map[string]bool{"": false, "protocol: 5": false, "protocol: 6": true} {
		got, _ := updated(t, statusOf(before), jobFile(t, keys+added), current)
		changed := changedKeys(t, before.Spec, got.Spec)
		if jobspec.Declare(got.Spec).BoundedCounts != want || (changed != "") != want {
			t.Errorf("%q: %s; changed %s", added, got.Spec.Algorithm, changed)
		}
	}
}

func TestKeysIncludeExplicitDefaults(t *testing.T) {
	s, _, _ := submitted(t, "max_attempts: 5\nlocal: {optimiser: {kind: adam}}\nrobust: {}", current)
	want := []string{"name", "model", "schema", "local.optimiser.kind", "max_attempts"}
	if !slices.Equal(s.Keys, want) {
		t.Errorf("keys %v, want %v", s.Keys, want)
	}
}

func TestDevicesOmitSplitBy(t *testing.T) {
	for keys, want := range map[string]bool{"": true,
		"population: devices\nprivacy: {updates: plain}": false} {
		path := jobFile(t, keys)
		write(t, filepath.Join(filepath.Dir(path), "toy.yaml"), "name: toy\nunit: row\nlabel: y\n"+
			"splitBy: 1d\ncolumns: [{name: at, kind: time}, {name: x, kind: numeric, max: 1}, "+
			"{name: y, kind: boolean}]\n")
		s, err := Read(path, Overrides{}, io.Discard)
		if err != nil || strings.Contains(string(s.Spec.Schema), "splitBy") != want {
			t.Fatalf("%q: %v", keys, err)
		}
		if err := s.checkResults(nil); (err == nil) != want {
			t.Errorf("%q: %v", keys, err)
		}
	}
}

// A third class changes the defaults of a text classifier, but the file lacks merged classes.
func TestMergedValuesDoNotChangeTheKindOfModel(t *testing.T) {
	read := func(classes string) *Submission {
		path := jobFile(t, "")
		write(t, filepath.Join(filepath.Dir(path), "toy.yaml"), "{name: toy, unit: row, label: y, "+
			"columns: [{name: words, kind: text, length: 8, buckets: 99, words: 1}, "+
			"{name: y, kind: category, categories: ["+classes+"]}]}")
		s, err := Read(path, Overrides{}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	stored := read("a, b, c").schema
	if file := read("a, b"); !file.changesModel(stored, false) || file.changesModel(stored, true) {
		t.Error("only a class that the file has removed may change the model")
	}
}

func TestKeepReleases(t *testing.T) {
	if s, _, _ := submitted(t, "", current); s.Routine.KeepReleases != 30 {
		t.Errorf("a new job keeps %d releases", s.Routine.KeepReleases)
	}
	for _, c := range []struct {
		before, after string
		stored, want  uint32
		named         bool
	}{
		{"", "", 30, 30, false},
		{"", "", 0, 0, true},
		{"", "keep_releases: 30", 0, 30, false},
		{"", "keep_releases: 0", 30, 0, false},
		{"keep_releases: 5", "", 5, 30, false},
	} {
		before, _, _ := submitted(t, c.before, current)
		present := statusOf(before)
		present.KeepReleases = c.stored
		got, note := updated(t, present, jobFile(t, c.after), current)
		if got.Routine.KeepReleases != c.want || strings.Contains(note, "keep_releases") != c.named {
			t.Errorf("%+v: keeps %d; %s", c, got.Routine.KeepReleases, note)
		}
	}
}
