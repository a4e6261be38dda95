package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/testutil/tier"
)

// keys lists the keys of a decoded JSON value, with nested keys joined by dots. For an array, it
// lists the keys of the first element.
func keys(prefix string, v any) []string {
	var out []string
	switch v := v.(type) {
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			out = append(out, keys(prefix+"."+k, v[k])...)
		}
	case []any:
		out = keys(prefix+"[]", v[0])
	default:
		out = []string{strings.TrimPrefix(prefix, ".")}
	}
	return out
}

// The demo prints exactly one JSON object to standard output, with the keys that scripts rely on.
func TestDemoJSON(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "kept")
	out, errs, code := choir(t, "demo", "--rounds", "2", "--nodes", "3", "--seed", "5", "-o", "json",
		"--keep", dir)
	if code != exitOK {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	d := json.NewDecoder(strings.NewReader(out))
	var got map[string]any
	if err := d.Decode(&got); err != nil {
		t.Fatal(err)
	}
	if err := d.Decode(new(any)); !errors.Is(err, io.EOF) {
		t.Errorf("more than one object: %v", err)
	}
	if !regexp.MustCompile(`"metrics":\{"federated":\{[^}]*\},"local_mean":\{[^}]*\},"central"`).MatchString(out) {
		t.Errorf("metrics are not in their order: %s", out)
	}
	// The nodes' rates differ, so only an AUC within nodes is exactly 0.5.
	if !strings.Contains(out, `"trivial":{"auc":0.5,`) {
		t.Errorf("the baseline ranks rows: %s", out)
	}
	want := strings.Fields(`audit.records audit.verified coordinators failover.counted failover.lost failover.receipts failover.round
		failover.seconds failover.twice metrics.central.accuracy metrics.central.auc metrics.federated.accuracy metrics.federated.auc
		metrics.local_mean.accuracy metrics.local_mean.auc metrics.trivial.accuracy metrics.trivial.auc
		model.digest model.name model.version nodes prediction.model_version
		prediction.probability report rounds_committed seconds seed uplink_bytes_per_node_round variants[].auc variants[].bytes
		variants[].name variants[].p50_us variants[].p99_us`)
	if k := keys("", got); !slices.Equal(k, want) {
		t.Errorf("keys %v\nwant %v", k, want)
	}
	var names []string
	for _, v := range got["variants"].([]any) {
		names = append(names, v.(map[string]any)["name"].(string))
	}
	if !slices.Equal(names, []string{"float32", "int8", "student-int8"}) {
		t.Errorf("variants %v", names)
	}
	for _, file := range []string{"audit/run.bundle", "audit/root.fingerprint", "report.html", "c1",
		"node-01"} {
		if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
			t.Errorf("not kept: %v", err)
		}
	}
	if !strings.Contains(errs, "\ntraining") { // timing decides which of the two short rounds is shown
		t.Errorf("no progress on standard error: %q", errs)
	}
	root, err := os.ReadFile(filepath.Join(dir, "audit", "root.fingerprint"))
	if err != nil {
		t.Fatal(err)
	}
	if out, errs, code := choir(t, "audit", "verify", filepath.Join(dir, "audit", "run.bundle"),
		"--root", strings.TrimSpace(string(root))); code != exitOK {
		t.Errorf("audit verify: exit code %d, %s%s", code, out, errs)
	}
}

// A demo with a failed check reports it and exits with code 1. With one round and this many nodes
// the model has barely trained, so its student fails the quality gate. The other results are still
// present, and failover is a JSON object although no coordinator was killed.
func TestDemoFails(t *testing.T) {
	tier.Costly.Require(t)
	dir := filepath.Join(t.TempDir(), "kept")
	out, errs, code := choir(t, "demo", "--rounds", "1", "--nodes", "100", "--seed", "2", "--no-kill",
		"--coordinators", "1", "-o", "json", "--keep", dir)
	if code != exitFail {
		t.Errorf("exit code %d, want %d", code, exitFail)
	}
	for _, variant := range []string{"student", "student-int8"} {
		if !strings.Contains(errs, "choir: error: variant "+variant+" was withheld: AUC ") {
			t.Errorf("it does not say that %s was withheld: %s", variant, errs)
		}
	}
	var got struct {
		Variants []struct{ Name string }
		Failover *struct{ Round, Receipts, Counted, Lost, Twice int }
		Audit    struct{ Verified bool }
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatal(err)
	}
	if f := got.Failover; f == nil || f.Round != 0 || f.Receipts != 300 || f.Counted != 300 ||
		f.Lost != 0 || f.Twice != 0 {
		t.Errorf("failover %+v", f)
	}
	if len(got.Variants) != 2 || !got.Audit.Verified {
		t.Errorf("variants %v, audit %v", got.Variants, got.Audit)
	}
	page, err := os.ReadFile(filepath.Join(dir, "report.html"))
	if err != nil || !strings.Contains(string(page), "variant student was withheld") {
		t.Errorf("the page does not say it: %v", err)
	}
}

// An interrupted demo prints one line, exits 1 and leaves no files.
func TestDemoInterrupted(t *testing.T) {
	tier.Long.Require(t)
	t.Setenv("TMPDIR", t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	var out bytes.Buffer
	errs := &interrupter{cancel: cancel}
	if code := run(ctx, []string{"demo", "--nodes", "2", "--coordinators", "1", "--no-kill"},
		&cli.Terminal{Out: &out, Err: errs}); code != exitFail {
		t.Errorf("exit code %d", code)
	}
	if !strings.Contains(errs.String(), "choir: error: interrupted") || out.Len() > 0 {
		t.Errorf("standard output %q, standard error %q", &out, errs.String())
	}
	if left, _ := os.ReadDir(os.TempDir()); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// interrupter interrupts the demo during training.
type interrupter struct {
	bytes.Buffer
	cancel context.CancelFunc
}

func (i *interrupter) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("round 2")) {
		i.cancel()
	}
	return i.Buffer.Write(b)
}
