package jobfile

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// federation is a fake that responds to the requests a client makes before it submits a job.
type federation struct {
	nodes    uint32
	release  *fedavg.Settings // nil if the release has no settings
	variants int              // number of variants in the release
}

func (f federation) CountNodes(context.Context) (uint32, error) { return f.nodes, nil }

func (federation) JobSchema(_ context.Context, spec *choirv1.JobSpec) (*schemas.Schema, error) {
	return jobspec.Schema(spec)
}

func (f federation) ReleaseWithSettings(
	context.Context, *choirv1.ReleaseRef,
) (r *choirv1.Release, err error) {
	r = &choirv1.Release{Version: 7, Variants: make([]*choirv1.Variant, f.variants)}
	if f.release != nil {
		r.Algorithm, err = jobspec.Encode(f.release)
	}
	return r, err
}

// jobFile writes a job file with the given keys next to its schema, and returns its path.
func jobFile(t *testing.T, keys string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"job.yaml": "name: j\nschema: toy.yaml\n" + keys,
		"toy.yaml": "name: toy\nunit: row\nlabel: y\ncolumns:\n" +
			"  - {name: x, kind: numeric, min: 0, max: 1}\n  - {name: y, kind: boolean}\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "job.yaml")
}

// submitted returns a job with the given keys as it would be sent to the federation, and the
// printed notes.
func submitted(t *testing.T, keys string, to federation) (*Submission, *fedavg.Settings, string) {
	t.Helper()
	var stderr strings.Builder
	s, err := Read(jobFile(t, keys), Overrides{}, &stderr)
	if err == nil {
		err = s.inheritRelease(t.Context(), to, &stderr)
	}
	if err != nil {
		t.Fatalf("%q: %v", keys, err)
	}
	settings, err := jobspec.Settings(s.Spec)
	if err != nil {
		t.Fatal(err)
	}
	return s, settings, stderr.String()
}

// The defaults for the length of training apply only to settings that the job file omits.
func TestLengthOfAJob(t *testing.T) {
	type length struct {
		rounds, every     uint64
		patience, minGain uint32
		release           string
	}
	s, settings, _ := submitted(t, "", current)
	d := job.Defaults().Complete(job.Basis{Schema: s.schema})
	if !reflect.DeepEqual(settings.Architecture, d.Architecture) || settings.Inputs != d.Inputs {
		t.Errorf("the job records %+v, want %+v", settings, d.Settings)
	}
	const private = "privacy: {protect: example, epsilon: 3, sample_rate: 0.1}\n"
	fixed := job.DefaultRounds(fedavg.Privacy{Protect: "example"})
	for keys, want := range map[string]length{
		"":                            {d.Rounds, 0, d.StopEarly.Patience, 1000, "best"},
		"goal: 5\ncanary: 10%\n":      {d.Rounds, 0, d.StopEarly.Patience, 1000, "best"},
		"every: 24h\n":                {d.Rounds, d.Rounds, d.StopEarly.Patience, 1000, "best"},
		"release: last\n":             {d.Rounds, 0, d.StopEarly.Patience, 1000, ""},
		"publish: none\n":             {d.Rounds, 0, d.StopEarly.Patience, 1000, ""},
		"robust: {rule: median}\n":    {d.Rounds, 0, d.StopEarly.Patience, 1000, ""},
		"stop_early: {patience: 3}\n": {d.Rounds, 0, 3, 1000, "best"},
		"stop_early: {patience: 0}\n": {d.Rounds, 0, 0, 0, "best"},
		"stop_early: {min_gain: 0}\n": {d.Rounds, 0, d.StopEarly.Patience, 0, "best"},
		"rounds: 2\ncompression: {sparse: TRUE}\n": {2, 0, 0, 0, ""},
		"rounds: 7\n":                 {7, 0, 0, 0, ""},
		"start: j\nrounds: 0\n":       {},
		private:                       {fixed, 0, 0, 0, ""},
		"architecture: {name: mlp}\n": {20, 0, 0, 0, ""},
		"strategy: {name: fedavg}\n":  {20, 0, 0, 0, ""},
		"local: {epochs: 2}\nstop_early: {patience: 2, min_gain: 0.01}\n": {
			20, 0, 2, 10_000, ""},
	} {
		s, _, _ := submitted(t, keys, current)
		p := s.Spec
		if got := (length{p.Rounds, p.EveryRounds, p.Patience, p.MinGainPpm, p.Release}); got != want {
			t.Errorf("%q: %+v, want %+v", keys, got, want)
		}
	}
}

func TestANewJobStatesTheFloor(t *testing.T) {
	want, _, _ := submitted(t, "", current)
	for keys, version := range map[string]uint32{"": 7, "protocol: 6": 7, "protocol: 8": 8} {
		s, _, _ := submitted(t, keys, current)
		if s.Spec.Protocol != version || string(s.Spec.Algorithm) != string(want.Spec.Algorithm) {
			t.Errorf("%q: protocol %d with %s", keys, s.Spec.Protocol, s.Spec.Algorithm)
		}
	}
}

func TestStartInheritsArchitectureAndInputs(t *testing.T) {
	narrow := model.Architecture{Name: "mlp", Hidden: []int{3}}
	for _, inputs := range []string{"", "piecewise"} {
		to := federation{release: &fedavg.Settings{Architecture: narrow, Inputs: inputs}}
		for _, keys := range []string{"", "local: {epochs: 3}\n", "rounds: 0\n",
			"architecture: {name: mlp, hidden: [3]}\n"} {
			s, got, _ := submitted(t, "start: toy\n"+keys, to)
			if !reflect.DeepEqual(got.Architecture, narrow) || got.Inputs != inputs ||
				s.Spec.Start.Version != 7 {
				t.Errorf("%q from inputs %q: %+v, release %v", keys, inputs, got, s.Spec.Start)
			}
		}
	}
}

func TestStartFromAForestIsRefused(t *testing.T) {
	s, _, _ := submitted(t, "start: m\n", current)
	forest := &fedavg.Settings{Inputs: "raw-nan", Architecture: model.Architecture{Loss: "logistic",
		Layers: []model.LayerSpec{{Kind: "forest", Units: 1, Trees: 1, Rows: []int{1, 2}, Dim: 1,
			Groups: 1}}}}
	err := s.inheritRelease(t.Context(), federation{release: forest},
		io.Discard)
	if err == nil || !strings.Contains(err.Error(), "serve the release without training it") {
		t.Errorf("%v, want a refusal with a cure", err)
	}
}
