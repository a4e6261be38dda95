package jobfile

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job"
)

func readSettings(t *testing.T, text string) (j job.Description, err error) {
	path := filepath.Join(t.TempDir(), "job.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return j, yamlfile.Read(path, &j)
}

func TestSettingsForTrainers(t *testing.T) {
	j, err := readSettings(t, `settings: {a: 0, b: false, c: "", d: "1", e: 1e-3, f: 9007199254740991}`)
	want := map[string]any{"a": 0.0, "b": false, "c": "", "d": "1", "e": .001, "f": 1<<53 - 1.0}
	if err != nil || !reflect.DeepEqual(j.ForTrainer, want) {
		t.Fatalf("%v, %v", j.ForTrainer, err)
	}
	text, _ := yamlfile.Encode(j)
	if again, err := readSettings(t, string(text)); err != nil || !reflect.DeepEqual(again.ForTrainer, want) {
		t.Errorf("written as %s: %v", text, err)
	}
	for settings, want := range map[string]string{
		"{a: [1]}": "expected a string, a number", "{a: ~}": "expected a string, a number",
		"{a: .nan}":             "expected a number",
		"{a: 9007199254740993}": "put it in quotes", "{a b: 1}": `the name "a b"`,
		"{a: " + strings.Repeat("x", 5000) + "}": "the limits are 64 values and 4096",
		"{a: 1}":                                 "trainer",
	} {
		j, err := readSettings(t, "architecture: {name: mlp}\nsettings: "+settings)
		if err == nil {
			_, err = j.Algorithm([]int{3}, 1)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30s: %v, want %q", settings, err, want)
		}
	}
}
