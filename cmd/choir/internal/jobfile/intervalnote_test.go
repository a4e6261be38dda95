package jobfile

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestUncalibratedIntervalsAreReported(t *testing.T) {
	const interval, private = "quantiles: [0.1, 0.9]\n", "privacy: {protect: example, epsilon: 3}\n"
	for settings, want := range map[string]string{
		interval:                             "",
		private:                              "",
		"personalise: false":                 "",
		interval + private + "publish: none": "",
		interval + private:                   "of a private job",
		interval + private + "personalise: false":                 "of a private job",
		interval + "personalise: false":                           "note: without personal models",
		interval + "architecture: {name: mlp}":                    "personalise: true in the job file",
		interval + "architecture: {name: mlp}\npersonalise: true": "",
	} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "s.yaml"), "{name: s, unit: row, label: y, columns: "+
			"[{name: x, kind: numeric, max: 9}, {name: y, kind: numeric, max: 9}]}")
		write(t, filepath.Join(dir, "job.yaml"), "name: j\nschema: s.yaml\n"+settings)
		s, err := Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		got := s.intervalNote(s.Spec)
		if err := s.checkResults(nil); err != nil {
			got += err.Error()
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q", settings, got)
		}
	}
}

func TestIntervalsOfTotalsNeedNoPersonalModel(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "s.yaml"), `{name: s, unit: line, label: sold,
 history: {by: [item], horizon: 1d, step: 1d, totals: true},
 columns: [{name: item, entity: true}, {name: at, kind: time},
  {name: sold, kind: numeric, max: 9}]}`)
	write(t, filepath.Join(dir, "job.yaml"),
		"{name: j, schema: s.yaml, quantiles: [0.1, 0.9], personalise: false}")
	s, err := Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if note := s.intervalNote(s.Spec); note != "" {
		t.Error(note)
	}
}
