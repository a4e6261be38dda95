package jobfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/privacy/dp"
)

func readWindowed(t *testing.T, keys string) (*Submission, error) {
	dir := t.TempDir()
	const columns = "{name: x, kind: numeric, max: 1}, {name: y, kind: boolean, required: true}]}"
	for name, text := range map[string]string{
		"keyed.yaml":   "{name: s, unit: row, label: y, columns: [{name: id, key: true}, " + columns,
		"keyless.yaml": "{name: s, unit: row, label: y, columns: [" + columns,
		"rows.csv":     "x,y\n0,true\n1,false\n",
		"job.yaml":     "name: j\n" + strings.ReplaceAll(keys, "; ", "\n"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
}

const windowedJob = "schema: keyed.yaml; privacy: {protect: example, epsilon: 8}; "

func TestWindowsAreRefusedWithTheFix(t *testing.T) {
	for keys, want := range map[string]string{
		windowedJob + "every: 24h":                           "add a window",
		windowedJob + "every: 24h; window: 30d":              "set validation to a file of public rows",
		windowedJob + "window: 720h":                         "expected a number of days",
		windowedJob + "window: 367d":                         "1d to 366d",
		windowedJob + "window: 9d; minimum_examples: 5":      "remove minimum_examples",
		windowedJob + "window: 9d; every: 1m; rounds: 99":    "train less often",
		windowedJob + "window: 9d; every: 1h; release: best": "needs evaluation on the nodes",
		"schema: keyed.yaml; window: 9d":                     "keep",
		"schema: keyed.yaml; privacy: {window: 9}":           "window",

		strings.Replace(windowedJob, "keyed", "keyless", 1) + "window: 9d": "key: true",
	} {
		if _, err := readWindowed(t, keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", keys, err, want)
		}
	}
}

// The noise is the minimum that keeps the total over all runs that can read a row within the job's
// epsilon.
func TestEpsilonCoversAllRunsOfARow(t *testing.T) {
	for every, runs := range map[string]int64{"24h": 30, "7h": 103, "168h": 5} {
		s, err := readWindowed(t, windowedJob+"window: 30d; validation: rows.csv; every: "+every)
		if err != nil {
			t.Fatal(err)
		}
		settings, _ := jobspec.Settings(s.Spec)
		entry, round := dp.Prices(settings.Privacy)
		if got := entry.Add(round.Times(2 * runs)).Epsilon(1e-5); got > 8 || got < 7.98 ||
			jobspec.Declare(s.Spec).RoundsOfRow(s.Spec) != 2*runs || s.Spec.Protocol != 7 {
			t.Errorf("every %s: epsilon %v; %s", every, got, s.WindowNote())
		}
	}
}

// A job that reads a row in many runs takes smaller steps, unless its file sets the step size.
func TestRecurringPrivateJobsTakeSmallerSteps(t *testing.T) {
	const windowed = windowedJob + "window: 30d; validation: rows.csv; "
	shared := strings.Replace(windowed, "8}", "8, updates: masked, hide_among: 5, noise: shared}", 1)
	for keys, share := range map[string]float64{
		windowed + "every: 24h":                            .5, // 60 rounds
		windowed + "every: 6h":                             .25,
		windowed + "every: 24h; rounds: 8":                 .25,
		windowed + "every: 24h; architecture: {name: mlp}": .5,
		windowed + "every: 168h":                           1, // 10 rounds
		windowed + "rounds: 60":                            1,
		windowed + "every: 24h; local: {learning_rate: 1}": 1,
		shared + "every: 24h":                              1,
	} {
		s, err := readWindowed(t, keys)
		if err != nil {
			t.Fatalf("%s: %v", keys, err)
		}
		j, err := jobspec.Parse(s.Spec, nil)
		if err != nil {
			t.Fatalf("%s: %v", keys, err)
		}
		if want := share * mechanism.DefaultLearningRate(j.Privacy); j.Local.Rate != want {
			t.Errorf("%s: rate %v, want %v", keys, j.Local.Rate, want)
		}
	}
}
