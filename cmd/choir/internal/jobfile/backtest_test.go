package jobfile

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestABacktestTravelsBesideThePlainJobOnly(t *testing.T) {
	const backtest = "backtest: {metric: auc, value: 0.861, baseline: 0.5, rows: 812, " +
		"from: 2026-05-01, verdict: better, average_precision: 0.4, baseline_precision: 0.02}\n"
	read := func(keys string) (*Submission, error) {
		dir := t.TempDir()
		for name, text := range map[string]string{"job.yaml": "name: j\nschema: toy.yaml\n" + keys,
			"toy.yaml": "name: toy\nunit: row\nlabel: y\ncolumns:\n" +
				"  - {name: x, kind: numeric, min: 0, max: 1}\n  - {name: y, kind: boolean}\n"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return ReadContext(t.Context(), filepath.Join(dir, "job.yaml"), Overrides{}, io.Discard)
	}
	for keys, want := range map[string]*choirv1.Backtest{
		"": {Metric: "auc", Value: 861_000, Baseline: 500_000, Rows: 812, From: "2026-05-01",
			Verdict: "better", AveragePrecision: 400_000, BaselinePrecision: 20_000},

		"privacy: {updates: masked}\n": {Metric: "auc", Value: 861_000, Baseline: 500_000, Rows: 812,
			From: "2026-05-01", Verdict: "better", AveragePrecision: 400_000, BaselinePrecision: 20_000},
		"privacy: {protect: example, epsilon: 3}\n": nil,
	} {
		with, err := read(keys + backtest)
		without, otherErr := read(keys)
		if err != nil || otherErr != nil {
			t.Fatal(err, otherErr)
		}
		if !proto.Equal(with.Backtest, want) || !proto.Equal(with.Spec, without.Spec) {
			t.Errorf("%q: backtest %v, or another specification", keys, with.Backtest)
		}
	}
	worse, err := read(strings.Replace(backtest, "better", "not_better, worse: true", 1))
	if err != nil || !worse.Backtest.Worse {
		t.Errorf("a backtest that is worse: %v", err)
	}
	for good, bad := range map[string]string{"auc": "A B", "0.861": ".nan", "812": "0",
		"2026-05-01": "May", "better": "good", "0.4": "4",
		"0.5": "0.5, worse: true", "0.02": "-1"} {
		_, err := read(strings.Replace(backtest, good, bad, 1))
		if err == nil || !strings.Contains(err.Error(), "job.yaml:3: backtest") {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

func TestAnUpdateOfAJobThatIsMaskedByDefaultSendsNoBacktest(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"job.yaml": "name: j\nschema: toy.yaml\nevery: 1d\narchitecture: {name: mlp}\n" +
			"backtest: {metric: auc, value: 0.861, baseline: 0.5, rows: 812}\n",
		"toy.yaml": "name: toy\nunit: row\nlabel: y\ncolumns:\n" +
			"  - {name: x, kind: numeric, min: 0, max: 1}\n  - {name: y, kind: boolean}\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(dir, "job.yaml")
	first, err := Read(path, Overrides{}, io.Discard)
	if err == nil {
		err = first.maskByDefault()
	}
	if err != nil {
		t.Fatal(err)
	}
	again, notes := updated(t, statusOf(first), path, current)
	if again.Backtest != nil || !strings.Contains(notes, "computed without masks") {
		t.Errorf("backtest %v, notes %q", again.Backtest, notes)
	}
}
