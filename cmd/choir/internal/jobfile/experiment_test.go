package jobfile

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/usererr"
)

const toySchema = "name: toy\nunit: row\nlabel: y\ncolumns:\n  - {name: x, kind: numeric, min: 0, max: 1}\n  - {name: y, kind: boolean}\n"

// sections holds the sections that experiments and jobs have in common, with non-default values.
const sections = `architecture: {name: mlp, hidden: [16]}
local: {epochs: 2, batch: 16, learning_rate: 0.05, optimiser: {kind: momentum, momentum: 0.8}, schedule: {kind: cosine, warmup: 3}, clip: 5}
strategy: {name: fedprox, mu: 0.1, server_rate: 0.9, uniform: true}
robust: {rule: trimmed-mean, f: 1, bucket: 2}
compression: {range: 2, bits: 16, rounding: stochastic}
privacy: {mechanism: none, clip: 10}
rounds: 3
`

// written writes text to a file next to toy.yaml and returns its path.
func written(t *testing.T, name, text string) string {
	t.Helper()
	dir := t.TempDir()
	for file, body := range map[string]string{name: text, "toy.yaml": toySchema} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, name)
}

// The common sections give the same algorithm in an experiment and in a job. Submitting the whole
// experiment file gives the same job as the equivalent job file.
func TestExperimentFileIsAJobFile(t *testing.T) {
	job, err := Read(written(t, "job.yaml",
		"name: toy\nschema: toy.yaml\ngoal: 5\nminimum_cohort: 4\nover_selection_percent: 20\nseed: 7\n"+sections), Overrides{}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	experiment := "data: {name: rows, path: rows.csv, schema: toy.yaml}\npartition: {nodes: 9}\ncohort: {nodes: 5, draw: numpy}\n" +
		"fleet: {least: 4, over_selection: 0.2, dropout: 0.1}\nevaluation: {every: 2}\nseeds: [7, 8]\n" + sections
	var stderr bytes.Buffer
	same, err := Read(written(t, "toy.yml", experiment), Overrides{}, &stderr)
	if err != nil || same.String() != job.String() {
		t.Errorf("%v:\n%v\nwant\n%v", err, same, job)
	}
	if !strings.Contains(stderr.String(),
		"only to simulations: data, partition, fleet, evaluation, cohort: draw\n") {
		t.Errorf("it says %q", stderr.String())
	}

	plain := written(t, "plain.yaml", "source: nobody\n"+sections)
	if _, err = Read(plain, Overrides{}, io.Discard); err == nil ||
		!strings.Contains(err.Error(), "plain.yaml: schema is missing") {
		t.Errorf("without a schema: %v", err)
	}
	stderr.Reset()
	req, err := Read(plain, Overrides{Schema: filepath.Join(filepath.Dir(plain), "toy.yaml")}, &stderr)
	if err != nil || req.Spec.Name != "plain" || req.Spec.Goal != 0 || req.Spec.MinimumCohort != 2 ||
		!bytes.Equal(req.Spec.Algorithm, job.Spec.Algorithm) || stderr.Len() > 0 {
		t.Errorf("%v: %v, it says %q", err, req, stderr.String())
	}
}

// Settings that a job does not support are rejected with the file, line and key.
func TestExperimentFileThatIsNoJob(t *testing.T) {
	for text, want := range map[string]string{
		"data: {}\ncohort:\n  share: 0.1\n": "x.yaml:3: cohort: share is 0.1, but a job cannot specify its cohort as a fraction of the nodes; set cohort.nodes to the number of nodes instead",
		"data: {}\ncohort: {nodes: -1}\n":   "x.yaml:2: cohort: nodes is -1; expected 0 to 65536",
		"data: {}\nfleet: {over_selection: 1e9}\n": "x.yaml:2: fleet: over_selection is 1e+11 %; " +
			"expected 0 to 65536 %",
		"data: {}\nfleet: {over_selection: 0.004}\n": "x.yaml:2: fleet: over_selection is 0.004, " +
			"but a job needs a whole percentage; use 0 or 0.01",
		"data: {}\nrounds: -1\n":                    "x.yaml:2: rounds is -1; expected 0 to 1000000",
		"data: {}\nfleets: {}\n":                    `x.yaml:2: unknown key "fleets"`,
		"data: {}\ngoal: 3\n":                       `x.yaml:1: unknown key "data"`,
		"data: {}\nlocal: {learning_rate: -1}\n":    "x.yaml:2: local: learning_rate is -1; expected",
		"seeds: [1]\nrobust: {rule: krum, f: -1}\n": "x.yaml:2: robust: f is -1",
	} {
		path := written(t, "x.yaml", text)
		if _, err := Read(path, Overrides{Schema: filepath.Join(filepath.Dir(path), "toy.yaml")},
			io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// Errors use the key names of experiment files.
func TestErrorsUseExperimentKeys(t *testing.T) {
	for text, want := range map[string]string{
		"data: {}\ncohort: {nodes: 1}\n":           "goal 1 is below minimum_cohort 2",
		"data: {}\nfleet: {over_selection: 0.3}\n": "over_selection_percent is 30, but has no effect",
	} {
		path := written(t, "x.yaml", text)
		_, err := Read(path, Overrides{Schema: filepath.Join(filepath.Dir(path), "toy.yaml")},
			io.Discard)
		var told *usererr.Hinted
		if !errors.As(err, &told) || !strings.Contains(err.Error(), want) ||
			!strings.Contains(told.Hint, "goal is cohort.nodes, minimum_cohort is "+
				"fleet.least (default 2)") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// The strategy of an experiment gets its public inputs from --public.
func TestExperimentFileWithFilesBesideIt(t *testing.T) {
	path := written(t, "x.yaml", "data: {public: 0.1}\nstrategy: {name: feddf}\n")
	dir := filepath.Dir(path)
	for name, text := range map[string]string{
		"kinds.yaml": "name: kinds\nunit: row\nlabel: y\ncolumns:\n  - {name: x, kind: numeric, min: 0, max: 1}\n  - {name: y, kind: category, categories: [a, b, c]}\n",
		"known.csv":  "x,y\n0.5,a\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var stderr bytes.Buffer
	req, err := Read(path, Overrides{Schema: filepath.Join(dir, "kinds.yaml"),
		Public: filepath.Join(dir, "known.csv")}, &stderr)
	if err != nil || req.Spec.Publish != "" || req.Spec.Protocol != 7 ||
		string(req.Public) != "x,y\n0.5,a\n" {
		t.Errorf("%v, %v", req, err)
	}
}
