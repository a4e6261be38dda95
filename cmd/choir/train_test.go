package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"choir.example/internal/testutil/tier"
)

// trainAndTest trains centrally and returns the metrics on the test split.
func trainAndTest(t *testing.T, args ...string) map[string]float64 {
	t.Helper()
	return trainAndMeasure(t, args...).Test
}

// parts holds the metrics of each split, by name.
type parts struct{ Validation, Test map[string]float64 }

func trainAndMeasure(t *testing.T, args ...string) (done parts) {
	t.Helper()
	out, errs, code := choir(t, append([]string{"train", "-o", "json"}, args...)...)
	if code != exitOK {
		t.Fatalf("choir train %v: exit code %d: %s", args, code, errs)
	}
	if err := json.Unmarshal([]byte(out), &done); err != nil {
		t.Fatal(err)
	}
	return done
}

// Central training reaches the required AUC on the test split of the built-in data.
func TestCentralShoppers(t *testing.T) {
	tier.Costly.Require(t)
	for name, floor := range map[string]float64{"logistic": .912, "mlp": .925, "svm": .90} {
		rate := map[string]string{"logistic": "0.05", "mlp": "0.05", "svm": "0.01"}[name]
		for seed := 1; seed <= 3; seed++ {
			got := trainAndTest(t, "--data", "shoppers", "--model", name, "--epochs", "20", "--rate", rate,
				"--seed", strconv.Itoa(seed))
			if got["auc"] < floor {
				t.Errorf("%s, seed %d: AUC %v, want at least %v", name, seed, got["auc"], floor)
			}
		}
	}
}

// publicData returns the directory of a public data set, or skips the test.
func publicData(t *testing.T, name string) string {
	t.Helper()
	dir := tier.DataDir(t)
	return filepath.Join(dir, name)
}

// On images, mlp reaches the required accuracy, and so does a convolutional network after one
// epoch.
func TestCentralImages(t *testing.T) {
	tier.Datasets.Require(t)
	dir := publicData(t, "fashion-mnist")
	for _, c := range []struct {
		model string
		flags []string
		floor float64
	}{
		{"mlp", []string{"--epochs", "12"}, .88},
		{"mobile", []string{"--epochs", "1", "--optimiser", "adam", "--rate", "0.005"}, .85},
	} {
		got := trainAndTest(t, append(c.flags, "--data", "fashion-mnist", "--from", dir, "--model",
			c.model, "--schedule", "cosine")...)
		if got["accuracy"] < c.floor {
			t.Errorf("%s: accuracy %v, want at least %v", c.model, got["accuracy"], c.floor)
		}
	}
}

// On texts, a few seconds of training reach the required accuracy. Longer training does not improve
// it.
func TestCentralTexts(t *testing.T) {
	tier.Datasets.Require(t)
	got := trainAndTest(t, "--data", "banking77", "--from", publicData(t, "banking77"), "--model",
		"text", "--epochs", "10", "--optimiser", "adam", "--rate", "0.01", "--schedule", "cosine")
	if got["accuracy"] < .89 {
		t.Errorf("accuracy %v", got["accuracy"])
	}
}

// On characters, a small recurrent network reaches the required loss, in nats per character, after
// two epochs. Predicting by character frequency gives 3.3.
func TestCentralCharacters(t *testing.T) {
	tier.Datasets.Require(t)
	dir := publicData(t, "tinyshakespeare")
	spec := filepath.Join(t.TempDir(), "small.yaml")
	text := `input: [64]
layers:
  - {kind: embedding, rows: [65], dim: 16}
  - {kind: lstm, units: 128, sequence: true}
  - {kind: dense, units: 65}
loss: softmax
`
	if err := os.WriteFile(spec, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	got := trainAndMeasure(t, "--data", "tinyshakespeare", "--from", dir, "--model", spec, "--epochs",
		"2", "--optimiser", "adam", "--rate", "0.01", "--schedule", "cosine", "--clip", "1").Validation
	if loss, ok := got["log_loss"]; !ok || loss > 1.85 {
		t.Errorf("log loss %v", loss)
	}
}
